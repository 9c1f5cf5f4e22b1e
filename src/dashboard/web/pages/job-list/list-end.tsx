import type { VNode } from 'preact'
import { formatNumber } from '../../../../core/numbers.ts'
import { MomentInput } from '../../components/moment-input.tsx'
import { Moment } from '../../components/time.tsx'
import { someText } from '../../format/numbers.ts'
import { filterWords } from './jobs-wanted.ts'
import type { Wanted } from './jobs-wanted.ts'
import { PAGE } from './use-jobs.ts'
import type { Jobs, JobsState } from './use-jobs.ts'

interface ListEndProps {
  readonly wanted: Wanted
  readonly jobs: JobsState
  readonly data: Jobs
  /** The cursors of the newer pages. */
  readonly trail: readonly string[]
  readonly show: (wanted: Wanted, trail?: readonly string[]) => void
}

/** Shows how far the search got, and the pagination controls. */
export function ListEnd({ wanted, jobs, data, trail, show }: ListEndProps): VNode {
  const { next, looked, items } = data
  // A page that is not full ran out of time. Further results belong to the same page.
  const isCut = next !== null && items.length < PAGE
  const isWhole = next === null && wanted.cursor === '' && wanted.from === '' && items.length > 0
  const isFiltered = filterWords(wanted).length > 0
  return (
    <div class="list-end">
      <span class="dim">
        {isWhole ? (
          `${someText(items.length, 'job')} ${items.length === 1 ? 'matches' : 'match'}.`
        ) : looked === null || !isFiltered ? null : (
          <>
            {formatNumber(items.length)} of {formatNumber(looked.count)} jobs match
            {looked.until === null ? null : (
              <>
                , back to <Moment at={looked.until} />
              </>
            )}
            .
          </>
        )}
      </span>
      {isCut ? (
        <button type="button" disabled={jobs.isSearching || jobs.isOld} onClick={jobs.goOn}>
          {jobs.isSearching ? 'Searching' : 'Continue searching'}
        </button>
      ) : null}
      {wanted.cursor === '' ? null : (
        <button
          type="button"
          data-key="["
          onClick={() => show({ ...wanted, cursor: trail.at(-1) ?? '' }, trail.slice(0, -1))}
        >
          {trail.length === 0 ? 'Newest' : 'Newer'}
        </button>
      )}
      {next === null || isCut ? null : (
        <button
          type="button"
          data-key="]"
          // Until the page arrives, `next` is that of the previous one. A disabled button would lose the focus.
          aria-disabled={jobs.isOld}
          onClick={() => {
            if (!jobs.isOld) show({ ...wanted, cursor: next }, [...trail, wanted.cursor])
          }}
        >
          Older
        </button>
      )}
      <MomentInput
        label="Go to"
        at={wanted.from === '' ? null : Date.parse(wanted.from)}
        set={(at) =>
          show({ ...wanted, cursor: '', from: at === null ? '' : new Date(at).toISOString() })
        }
      />
    </div>
  )
}
