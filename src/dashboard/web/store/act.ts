import type { ChangedAnswer } from '../../api-types/jobs.ts'
import { ask } from './ask.ts'
import { notice } from './notice.ts'
import type { Notice } from './notice.ts'
import { looks } from './page-looks.ts'

interface Told<T> extends Omit<Notice, 'text'> {
  /** What happened, in a sentence. */
  readonly text: string | ((answer: T) => string)
}

/** Sends one action, says what it did, and asks again for what the page shows. */
export async function act<T>(path: string, body: object, told: Told<T>): Promise<T | null> {
  try {
    const { data } = await ask<T>(path, { body })
    const text = typeof told.text === 'string' || data === null ? told.text : told.text(data)
    notice.set({ ...told, text: String(text) })
    return data
  } catch (error) {
    notice.set({ text: `It did not work: ${faultText(error)}`, isFault: true })
    return null
  } finally {
    looks.again()
  }
}

/** An action on one job. If the job was in another state meanwhile, the message says so. */
export async function actOnJob(
  path: string,
  body: object,
  told: Told<ChangedAnswer>,
): Promise<void> {
  function text({ applied, blocked }: ChangedAnswer): string {
    if (applied > 0) return String(told.text)
    return blocked === undefined
      ? 'Nothing changed: the job has another state by now.'
      : 'Nothing changed: a hook keeps the job from the retry. Select it in the list of jobs to see the options.'
  }
  await act<ChangedAnswer>(path, body, { ...told, text })
}

export function faultText(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  return /[.!?]$/.test(text) ? text : `${text}.`
}
