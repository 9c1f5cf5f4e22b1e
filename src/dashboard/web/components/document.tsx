import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { DocumentResponse } from '../../api-types/jobs.ts'
import { MASK } from '../../search/json-tokens.ts'
import { indentJson } from '../format/indent-json.ts'
import { bytesText } from '../format/numbers.ts'
import { CopyButton } from './copy-button.tsx'
import { ErrorMessage } from './fields.tsx'

interface DocumentProps {
  readonly title: string
  readonly of: DocumentResponse
  /** Loads a document that was omitted because of its size. */
  readonly load: () => void
  /** Why that has failed. */
  readonly error: string | null
}

/** A stored document, exactly as it is stored, but indented. */
export function Document({ title, of, load, error }: DocumentProps): VNode {
  const { text } = of
  return (
    <section>
      <div class="h">
        <h2>{title}</h2>
        {text === null ? (
          <button type="button" onClick={load}>
            Show {bytesText(of.bytes)}
          </button>
        ) : (
          <CopyButton text={text} />
        )}
      </div>
      {text === null ? (
        <p class="dim">It is large, so it is loaded on demand.</p>
      ) : (
        <Json of={of} />
      )}
      <ErrorMessage>{error && `${title} could not be loaded: ${error}`}</ErrorMessage>
    </section>
  )
}

/** The text with a mask for each value that the server has hidden as a whole. */
function withMasks({ text, redacted = [] }: DocumentResponse): string {
  let masked = ''
  let copied = 0
  for (const [start, end] of redacted) {
    if (text?.slice(start, end) !== '"hidden"') continue
    masked += text.slice(copied, start) + MASK
    copied = end
  }
  return masked + (text ?? '').slice(copied)
}

export function Json({ of }: { of: DocumentResponse }): VNode {
  const parts = useMemo(() => indentJson(withMasks(of)).split(MASK), [of])
  return (
    <pre tabIndex={0} class="json">
      {parts.map((part, at) => (
        <>
          {at === 0 ? null : <span class="hid">hidden</span>}
          {part}
        </>
      ))}
    </pre>
  )
}
