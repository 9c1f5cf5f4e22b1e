import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { DocumentResponse } from '../../api-types/jobs.ts'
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
        <Json text={text} />
      )}
      <ErrorMessage>{error && `${title} could not be loaded: ${error}`}</ErrorMessage>
    </section>
  )
}

/** Matches a value that the server redacted. */
const HIDDEN = /(?<=: )"hidden"/

export function Json({ text }: { text: string }): VNode {
  const parts = useMemo(() => indentJson(text).split(HIDDEN), [text])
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
