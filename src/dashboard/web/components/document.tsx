import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { DocumentResponse } from '../../api-types/jobs.ts'
import { formatError } from '../store/mutate.ts'
import { notice } from '../store/notice.ts'
import { indentJson } from '../format/indent-json.ts'
import { bytesText } from '../format/numbers.ts'
import { CopyButton } from './copy-button.tsx'

interface DocumentProps {
  readonly title: string
  readonly of: DocumentResponse
  /** Loads a document that was omitted because of its size. */
  readonly load: () => Promise<DocumentResponse | null>
}

/** A stored document, exactly as it is stored, but indented. */
export function Document({ title, of, load }: DocumentProps): VNode {
  const [loaded, setLoaded] = useState<string | null>(null)
  const text = of.text ?? loaded
  const read = async (): Promise<void> => {
    try {
      setLoaded((await load())?.text ?? null)
    } catch (error) {
      notice.set({ text: `${title} could not be loaded: ${formatError(error)}`, isError: true })
    }
  }
  return (
    <section>
      <div class="h">
        <h2>{title}</h2>
        {text === null ? (
          <button type="button" onClick={() => void read()}>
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
