import { defineJob } from 'millrace'
import type { MillraceSide } from './millrace-side.ts'
import type { Observer } from './observer.ts'
import { input, named } from './values.ts'

export interface Pausable {
  pause(): Promise<unknown>
  resume(): unknown
}

/** Pauses a worker during the first of its two jobs, and resumes it after that job. Returns the order of events. */
export async function pauseDuringRun(
  { log, logged, release }: Observer,
  worker: Pausable,
): Promise<unknown[]> {
  await logged(1)
  const pausing = worker.pause().then(() => log('paused'))
  await logged(1)
  log('released')
  release()
  await pausing
  await logged(3)
  log('resumed')
  await worker.resume()
  return logged(5)
}

export async function millPauseDuringRun(side: MillraceSide & Observer): Promise<unknown[]> {
  const job = defineJob('job', { input })
  await side.mill.enqueueMany(job, named('a', 'b'))
  return pauseDuringRun(side, await side.work(job, ({ name }) => side.hold(name)))
}
