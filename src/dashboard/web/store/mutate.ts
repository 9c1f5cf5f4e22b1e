import type { ChangeResponse } from '../../api-types/jobs.ts'
import { ApiError } from './api-error.ts'
import { fetchApi, LONG_TIMEOUT_MS } from './fetch-api.ts'
import { notice } from './notice.ts'
import type { Notice } from './notice.ts'
import { refetchAll } from './use-query.ts'

/** No response, a lost connection to the database, or the status of a proxy. */
const UNKNOWN_OUTCOME = /^(NO_ANSWER|DATABASE|5\d\d)$/

/** Sends one request of an action. If it fails with an unknown outcome, the error says so. */
export async function sendAction<T>(path: string, body: object): Promise<T> {
  try {
    const { data } = await fetchApi<T>(path, { body, timeoutMs: LONG_TIMEOUT_MS })
    if (data === null) throw new ApiError('failed', 'NO_ANSWER', 'the response was empty')
    return data
  } catch (error) {
    const isDryRun = 'dryRun' in body && body.dryRun === true
    if (isDryRun || !(error instanceof ApiError && UNKNOWN_OUTCOME.test(error.code))) throw error
    const message = `${formatError(error)} The change may still have been made.`
    throw new ApiError(error.kind, error.code, message)
  }
}

/**
 * Sends an action, and shows the notice that `describe` makes of its response. Rejects if the action fails, so
 * call it from a `FormDialog` or an `ActionButton`. The page is loaded again either way: a rejection or a lost
 * response also means that it is out of date.
 */
export async function mutate<T>(
  path: string,
  body: object,
  describe: (response: T) => Notice,
): Promise<T> {
  try {
    const data = await sendAction<T>(path, body)
    notice.set(describe(data))
    return data
  } finally {
    void refetchAll()
  }
}

/** An action on one job. If its state changed in the meantime, the notice says so, and offers no undo. */
export async function mutateJob<T extends ChangeResponse>(
  path: string,
  body: object,
  describe: (response: T) => Notice,
): Promise<void> {
  await mutate<T>(path, body, (response) => {
    if (response.applied > 0) return describe(response)
    return {
      text:
        response.blocked === undefined
          ? 'Nothing changed: the job is now in a different state.'
          : 'Nothing changed: a hook blocks the retry. Select the job in the job list to see the options.',
    }
  })
}

export function formatError(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  return /[.!?]$/.test(text) ? text : `${text}.`
}
