import { createValue } from './value.ts'
import type { Value } from './value.ts'

/** The result of an action. The next one replaces it. */
export interface Notice {
  readonly text: string
  readonly isError?: boolean
  /** The action that undoes it, if there is one. */
  readonly undo?: { readonly label: string; readonly run: () => Promise<unknown> } | undefined
}

export const notice: Value<Notice | null> = createValue<Notice | null>(null)

export function showFailure(message: string): void {
  notice.set({ text: `The action failed: ${message}`, isError: true })
}
