import { setTimeout as pause } from 'node:timers/promises'
import { DatabaseError, open } from 'millrace'
import type { Mill } from 'millrace'

const RETRY_DELAY_MS = 200

/** Retries after database errors, as an application does at startup. */
export async function retryOnDatabaseError<T>(
  work: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  for (;;) {
    try {
      return await work()
    } catch (error) {
      if (!(error instanceof DatabaseError) || signal?.aborted === true) throw error
    }
    await pause(RETRY_DELAY_MS, undefined, { signal })
  }
}

export function openMill(url: string, connections?: number): Promise<Mill> {
  return retryOnDatabaseError(() =>
    open(url, { logger: false, ...(connections !== undefined && { connections }) }),
  )
}
