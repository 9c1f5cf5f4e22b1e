import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { EntryResponse } from '../../api-types/jobs.ts'
import { foldFrames } from '../format/fold-frames.ts'

type RecordedError = NonNullable<EntryResponse['error']>

/** An error: its first line, and its stack if there is one. */
export function ErrorText({ error, isOpen }: { error: RecordedError; isOpen: boolean }): VNode {
  const text = `${error.name}: ${error.message}`
  if (error.stack === null || error.stack === '') return <p class="error">{text}</p>
  return (
    <details class="error" open={isOpen}>
      <summary>{text.split('\n', 1)[0]}</summary>
      <Stack text={restOf(error.stack, text)} />
    </details>
  )
}

/** The first line is already shown in the summary. */
function restOf(stack: string, text: string): string {
  const [first = ''] = text.split('\n', 1)
  return stack.startsWith(first) ? stack.slice(first.length).replace(/^\n/, '') : stack
}

function Stack({ text }: { text: string }): VNode {
  const [isExpanded, setExpanded] = useState(false)
  if (isExpanded) return <pre tabIndex={0}>{text}</pre>
  return (
    <pre tabIndex={0}>
      {foldFrames(text).map((line, at) =>
        line.folded === 0 ? (
          `${line.text}\n`
        ) : (
          <>
            <button key={at} type="button" class="folded" onClick={() => setExpanded(true)}>
              {line.text}
            </button>
            {'\n'}
          </>
        ),
      )}
    </pre>
  )
}
