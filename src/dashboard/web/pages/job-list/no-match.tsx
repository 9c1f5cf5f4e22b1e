import type { VNode } from 'preact'
import { filterWords } from './jobs-wanted.ts'
import type { Wanted } from './jobs-wanted.ts'

interface NoMatchProps {
  readonly wanted: Wanted
  readonly set: (wanted: Wanted) => void
  /** All jobs were searched. */
  readonly isSure: boolean
}

/** The empty state, with a button to remove each filter. */
export function NoMatch({ wanted, set, isSure }: NoMatchProps): VNode {
  const words = filterWords(wanted)
  if (words.length === 0) {
    return (
      <p class="empty">
        There are no jobs yet. <code>mill.enqueue(kind, input)</code> adds one.
      </p>
    )
  }
  return (
    <div class="empty">
      <p>
        {isSure ? 'No job matches.' : 'No matches so far. Continue searching, or'}{' '}
        {isSure ? 'Remove a filter:' : 'remove a filter:'}
      </p>
      <p class="acts">
        {words.map(([text, without]) => (
          <button key={text} type="button" onClick={() => set(without)}>
            <bdi class="name">{text}</bdi> ×
          </button>
        ))}
      </p>
    </div>
  )
}
