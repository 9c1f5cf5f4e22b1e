import type { VNode } from 'preact'
import { createValue, useValue } from '../store/value.ts'

const current = createValue<VNode | null>(null)

/** Opens a dialog that outlives its button. An action often removes the row from which it was started. */
export function showDialog(render: (close: () => void) => VNode): void {
  const dialog: VNode = render(() => (current.get() === dialog ? current.set(null) : undefined))
  current.set(dialog)
}

export function DialogHost(): VNode | null {
  return useValue(current)
}
