import type { VNode } from 'preact'

interface JsonEditorProps {
  readonly label: string
  readonly value: string
  readonly set: (value: string) => void
  readonly error: string | null
  readonly rows?: number
}

export function JsonEditor({ label, value, set, error, rows = 10 }: JsonEditorProps): VNode {
  return (
    <>
      <label>
        {label}
        <textarea
          class="mono"
          rows={rows}
          spellcheck={false}
          value={value}
          aria-invalid={error !== null}
          onInput={(event) => set(event.currentTarget.value)}
        />
      </label>
      <p role="status" class="dead">
        {error}
      </p>
    </>
  )
}

/** Returns an error message, or null if `text` is valid JSON. */
export function validateJson(text: string): string | null {
  try {
    JSON.parse(text)
    return null
  } catch (error) {
    return `This is not valid JSON: ${error instanceof Error ? error.message : ''}`
  }
}

export function validateOptionalJson(text: string): string | null {
  return text.trim() === '' ? null : validateJson(text)
}
