import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { messageLine } from '../../../core/query-errors.ts'
import type { JobErrorResponse, RunErrorResponse } from '../../api-types/jobs.ts'
import { errorFields, shortMessage } from '../format/errors.ts'
import { foldFrames } from '../format/fold-frames.ts'

/** An error: its first line, status, code and causes, and its stack if there is one. */
export function ErrorText({ error, isOpen }: { error: RunErrorResponse; isOpen: boolean }): VNode {
  const text = `${error.name}: ${error.message}`
  const line = shortMessage(messageLine(error.message))
  // A stack has only the start of a long message.
  const isShown = error.message === line || error.stack?.includes(error.message) === true
  // `redact` may replace the message and the stack with the same word.
  const stack = error.stack === error.message ? null : error.stack
  return (
    <>
      {stack === null || stack === '' ? (
        <p class="error">
          {text} <ErrorFields of={error} />
        </p>
      ) : (
        <details class="error" open={isOpen}>
          <summary>
            {error.name}: {line} <ErrorFields of={error} />
          </summary>
          {isShown ? null : <pre tabIndex={0}>{error.message}</pre>}
          <Stack text={restOf(stack, text)} />
        </details>
      )}
      <Causes of={error} />
    </>
  )
}

export function ErrorFields({ of }: { of: JobErrorResponse }): VNode {
  return (
    <>
      {errorFields(of).map((field) => (
        <>
          <bdi class="error-field">{field}</bdi>{' '}
        </>
      ))}
    </>
  )
}

export function Causes({ of: { causes } }: { of: RunErrorResponse }): VNode | null {
  if (causes === undefined) return null
  return (
    <div class="d cause-chain">
      {causes.map((cause, at) => (
        <p key={at}>
          <span class="dim">Caused by</span>{' '}
          <bdi>
            {cause.name}: {shortMessage(cause.message)}
          </bdi>{' '}
          <ErrorFields of={cause} />
        </p>
      ))}
    </div>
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
