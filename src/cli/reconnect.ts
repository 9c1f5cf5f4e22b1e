import { setTimeout as pause } from 'node:timers/promises'
import { exitCodeOf, EXIT_UNREACHABLE } from './exit-code.ts'

const MAX_RETRIES = 20
const RETRY_DELAY_MS = 500

/** Retries a read of a command that runs until it is stopped, so that a short outage does not end it. */
export async function withReconnects<T>(signal: AbortSignal, read: () => Promise<T>): Promise<T> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await read()
    } catch (error) {
      if (exitCodeOf(error) !== EXIT_UNREACHABLE || retries === MAX_RETRIES || signal.aborted)
        throw error
    }
    await pause(RETRY_DELAY_MS)
  }
}
