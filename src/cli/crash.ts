import { setTimeout as pause } from 'node:timers/promises'
import type { Worker } from '../index.ts'
import type { Output } from './output/output.ts'

/**
 * Releases the running jobs if an error is about to end the process, which most often is an unhandled
 * rejection. It prints the running jobs, stops the worker, and then throws the error again, so that
 * Node prints it and exits. If the module has its own listener for such errors, this one does
 * nothing.
 */
export function releaseJobsOnCrash(worker: Worker<string>, output: Output): () => void {
  let isEnding = false

  function onError(thrown: Error, origin: NodeJS.UncaughtExceptionOrigin): void {
    if (isEnding || process.listenerCount('uncaughtException') > 1) return
    isEnding = true
    void end(thrown, origin)
  }

  async function end(thrown: Error, origin: NodeJS.UncaughtExceptionOrigin): Promise<void> {
    const { running } = worker
    const names = running.map(({ id, kind, run }) => `${kind} ${id} (run ${run})`)
    output.info(`an unhandled error ends this worker. Running jobs: ${names.join(', ') || 'none'}`)
    // A job that causes the crash would do so in every run, without counting a failure. So after
    // three runs it is not released, and counts a failure when its lease ends.
    const isRepeated = running.some(({ run }) => run > MAX_RELEASED_RUNS)
    if (!isRepeated)
      await Promise.race([worker.stop({ grace: 0 }), pause(STOP_TIMEOUT_MS)]).catch(() => 0)
    process.off('uncaughtException', onError)
    if (origin === 'unhandledRejection') void Promise.reject(thrown)
    else
      setImmediate(() => {
        throw thrown
      })
  }

  process.on('uncaughtException', onError)
  return () => process.off('uncaughtException', onError)
}

const MAX_RELEASED_RUNS = 3
// Do not wait longer: the error may come from the database.
const STOP_TIMEOUT_MS = 5_000
