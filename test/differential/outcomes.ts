import { defineHandlers, defineJob } from 'millrace'
import type { Handlers, JobKind, Mill } from 'millrace'
import type { TestMill } from 'millrace/testing'
import { until } from '../support/until.ts'
import { hoursUntil } from './values.ts'

/** In how many hours a pending job is due, or else its state. */
export async function dueInHours(mill: Mill, id: string): Promise<number | string> {
  const job = await mill.jobs.get(id)
  return job?.state === 'pending' ? hoursUntil(job.dueAt) : (job?.state ?? 'gone')
}

export async function stateOf(mill: Mill, id: string): Promise<string> {
  return (await mill.jobs.get(id))?.state ?? 'gone'
}

export function failing(kind: JobKind): Handlers<string> {
  return defineHandlers().handle(kind, () => new Error('broken'))
}

/** Fails a job until it is dead, and returns the delay before each retry in seconds. */
export async function retryDelays(mill: TestMill, kind: JobKind): Promise<number[]> {
  await mill.enqueue(kind, undefined)
  const runs = await mill.drain(failing(kind), { for: '30d' })
  return runs.flatMap(({ at, dueAt }) => (dueAt === null ? [] : (+dueAt - +at) / 1_000))
}

/** A worker deletes old records at its start. This runs one until the job has no record. */
export async function untilDeleted(mill: TestMill, id: string): Promise<void> {
  await using worker = mill.worker().handle(defineJob('other'), () => {})
  await worker.start()
  await until(async () => (await mill.jobs.get(id)) === null)
}

/** The inputs of the pending jobs, and in how many hours each is due. */
export async function pending(mill: Mill): Promise<unknown[]> {
  const { items } = await mill.jobs.list({ state: 'pending' }, { order: 'oldest' }).page()
  return items.map((job) => [job.input, job.state === 'pending' && hoursUntil(job.dueAt)])
}
