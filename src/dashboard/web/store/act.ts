import type { ChangedAnswer } from '../../api-types/jobs.ts'
import { ask } from './ask.ts'
import { notice } from './notice.ts'
import type { Notice } from './notice.ts'
import { looks } from './page-looks.ts'

interface Told<T> extends Omit<Notice, 'text'> {
  /** What happened, in a sentence. */
  readonly text: string | ((answer: T) => string)
}

/** Sends an action, shows its result as a notice, and refetches the active queries. */
export async function act<T>(path: string, body: object, told: Told<T>): Promise<T | null> {
  try {
    const { data } = await ask<T>(path, { body })
    const text = typeof told.text === 'string' || data === null ? told.text : told.text(data)
    notice.set({ ...told, text: String(text) })
    return data
  } catch (error) {
    notice.set({ text: `The action failed: ${faultText(error)}`, isFault: true })
    return null
  } finally {
    looks.again()
  }
}

/** An action on one job. If its state changed in the meantime, the notice says so. */
export async function actOnJob(
  path: string,
  body: object,
  told: Told<ChangedAnswer>,
): Promise<void> {
  function text({ applied, blocked }: ChangedAnswer): string {
    if (applied > 0) return String(told.text)
    return blocked === undefined
      ? 'Nothing changed: the job is now in a different state.'
      : 'Nothing changed: a hook blocks the retry. Select the job in the job list to see the options.'
  }
  await act<ChangedAnswer>(path, body, { ...told, text })
}

export function faultText(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  return /[.!?]$/.test(text) ? text : `${text}.`
}
