import { expect } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { JobKind, Run } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

export const mail: JobKind<{
  name: 'mail'
  input: unknown
  parsed: unknown
  carry: undefined
  result: unknown
}> = defineJob('mail', { input: typed<unknown>(), queue: 'mail' })
export const campaign: JobKind<{
  name: 'campaign'
  input: undefined
  parsed: undefined
  carry: { next: number }
  result: unknown
}> = defineJob('campaign', {
  carry: { next: 0 },
  timeout: '5s',
  retry: { failures: 10, backoff: { type: 'fixed', base: '1s', jitter: 0 } },
})

export type Campaign = Run<typeof campaign>
type Handler = (run: Campaign, bench: ManualSetup) => unknown

/** Runs a job to its end, with a new worker for each run. */
export async function runToEnd(
  bench: ManualSetup,
  id: string,
  handler: Handler,
): Promise<string | undefined> {
  for (;;) {
    const state = await runOnce(bench, id, handler)
    if (state !== 'pending') return state
    bench.clock.advance(1_000)
  }
}

export async function runOnce(
  bench: ManualSetup,
  id: string,
  handler: Handler,
): Promise<string | undefined> {
  const { mill } = bench
  let isStarted = false
  const worker = mill.worker().handle(campaign, (_input, run) => {
    isStarted = true
    void worker.pause()
    return handler(run, bench)
  })
  await worker.start()
  await until(async () => isStarted && (await mill.jobs.get(id))?.state !== 'running')
  await worker.stop()
  return (await mill.jobs.get(id))?.state
}

export async function mailsOf({ mill }: ManualSetup): Promise<unknown[]> {
  const jobs = await collect(mill.jobs.list({ queue: 'mail' }, { order: 'oldest' }))
  return jobs.map(({ input }) => input)
}

/** The follow-ups of a job that completes. */
export async function complete(handler: Handler): Promise<{ mails: unknown[] }> {
  await using bench = await manualSetup()
  const { id } = await bench.mill.enqueue(campaign)
  expect(await runToEnd(bench, id, handler)).toBe('completed')
  return { mails: await mailsOf(bench) }
}
