import type { ChangeResponse } from '../../api-types/jobs.ts'
import { fetchApi } from './fetch-api.ts'
import { notice } from './notice.ts'
import type { Notice } from './notice.ts'
import { queryCache } from './use-query.ts'

interface SuccessNotice<T> extends Omit<Notice, 'text'> {
  /** What happened, in a sentence. */
  readonly text: string | ((response: T) => string)
}

/** Sends an action, shows its result as a notice, and refetches the active queries. */
export async function mutate<T>(
  path: string,
  body: object,
  success: SuccessNotice<T>,
): Promise<T | null> {
  try {
    const { data } = await fetchApi<T>(path, { body })
    const text =
      typeof success.text === 'string' || data === null ? success.text : success.text(data)
    notice.set({ ...success, text: String(text) })
    return data
  } catch (error) {
    notice.set({ text: `The action failed: ${formatError(error)}`, isError: true })
    return null
  } finally {
    queryCache.refetch()
  }
}

/** An action on one job. If its state changed in the meantime, the notice says so. */
export async function mutateJob(
  path: string,
  body: object,
  success: SuccessNotice<ChangeResponse>,
): Promise<void> {
  function text(response: ChangeResponse): string {
    if (response.applied > 0)
      return typeof success.text === 'string' ? success.text : success.text(response)
    return response.blocked === undefined
      ? 'Nothing changed: the job is now in a different state.'
      : 'Nothing changed: a hook blocks the retry. Select the job in the job list to see the options.'
  }
  await mutate<ChangeResponse>(path, body, { ...success, text })
}

export function formatError(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  return /[.!?]$/.test(text) ? text : `${text}.`
}
