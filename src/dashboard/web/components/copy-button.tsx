import type { VNode } from 'preact'
import { useState } from 'preact/hooks'

/** Copies a string to the clipboard, and shows the result in its label. */
export function CopyButton({ text, label = 'Copy' }: { text: string; label?: string }): VNode {
  const [feedback, setFeedback] = useState<string | null>(null)
  const copy = async (): Promise<void> => {
    setFeedback((await copyToClipboard(text)) ? 'Copied' : 'Could not copy')
  }
  return (
    <button
      type="button"
      onClick={() => void copy()}
      onBlur={() => setFeedback(null)}
      aria-live="polite"
    >
      {feedback ?? label}
    </button>
  )
}

async function copyToClipboard(text: string): Promise<boolean> {
  // Browsers have no clipboard object on plain HTTP outside of loopback.
  if (navigator.clipboard !== undefined) {
    return await navigator.clipboard.writeText(text).then(
      () => true,
      () => false,
    )
  }
  const area = document.createElement('textarea')
  area.value = text
  document.body.append(area)
  area.select()
  const isDone = document.execCommand('copy')
  area.remove()
  return isDone
}
