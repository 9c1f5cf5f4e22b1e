import type { VNode } from 'preact'
import { useState } from 'preact/hooks'

/** Copies a text, and says so in its own label. */
export function CopyButton({ text, label = 'Copy' }: { text: string; label?: string }): VNode {
  const [said, say] = useState<string | null>(null)
  const copy = async (): Promise<void> => {
    say((await copied(text)) ? 'Copied' : 'The browser refused')
  }
  return (
    <button type="button" onClick={() => void copy()} onBlur={() => say(null)} aria-live="polite">
      {said ?? label}
    </button>
  )
}

async function copied(text: string): Promise<boolean> {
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
