import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { DocumentResponse } from '../../api-types/jobs.ts'
import { formatError } from '../store/mutate.ts'
import { notice } from '../store/notice.ts'
import { MASK } from '../../search/json-tokens.ts'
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
  const [loaded, setLoaded] = useState<DocumentResponse | null>(null)
  const shown = of.text === null ? (loaded ?? of) : of
  const { text } = shown
  const read = async (): Promise<void> => {
    try {
      setLoaded(await load())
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
        <Json of={shown} />
      )}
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
