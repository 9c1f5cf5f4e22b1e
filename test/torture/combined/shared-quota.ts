import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, open, RateLimited } from 'millrace'
import type { Operator } from './operator.ts'

/** Jobs wait a minute for their batch, on a worker that gets no notifications. A cancellation and a hold must stop them. */
export async function stopWaitingJobs({
  mill,
  pool,
  member,
  trial,
  until,
}: Operator): Promise<void> {
  const queue = `${trial.name}-waiting`
  const options = { queue, lease: '10m', limits: { concurrency: 10 } } as const
  const [index, sync] = [defineJob(`${queue}-index`, options), defineJob(`${queue}-sync`, options)]
  const database = member.isDistributed ? member.url : pool
  await using polling = await open(database, { schema: member.schema, wake: 'poll', logger: false })
  let hasRun = false
  await polling
    .worker()
    .handleMany(index, () => void (hasRun = true), { size: 10, within: '1m' })
    .start()
  async function hold(): Promise<void> {
    await mill.enqueue(sync)
    await until(async () => {
      const [handle] = await mill.claim({ kinds: [sync] })
      return (await handle?.retry({ error: new RateLimited('1h') })) === true
    })
  }
  for (const stop of [(id: string) => mill.jobs.cancel(id), hold]) {
    const { id } = await mill.enqueue(index)
    const isClaimed = async (): Promise<boolean> => (await mill.jobs.get(id))?.state === 'running'
    await until(isClaimed)
    await stop(id)
    await until(async () => !(await isClaimed()))
    if (hasRun) throw new Error('a batch ran a job that was cancelled or on hold')
  }
}

/** With equal chances, a kind loses this often in a row once in 10^12 trials. */
const MAX_LOSSES = 40

/** A batch handler and another kind share one slot. During each batch, the worker claims a job from another queue. */
export async function competeForSlot({ mill, trial, until }: Operator): Promise<void> {
  const queue = `${trial.name}-shared`
  const options = { queue, lease: '10m', limits: { concurrency: 1 } } as const
  const [index, sync] = [defineJob(`${queue}-index`, options), defineJob(`${queue}-sync`, options)]
  const mail = defineJob(`${queue}-mail`, { queue: `${queue}-mail` })
  let [batches, mails, hasSynced] = [0, 0, false]
  async function handleBatch(): Promise<void> {
    if (hasSynced || batches > MAX_LOSSES) return
    batches += 1
    if (batches === 1) await mill.enqueue(sync)
    await mill.enqueue(index)
    // Without a delay, the job would start without a claim.
    await mill.enqueue(mail, undefined, { delay: 20 })
    await until(() => mails >= batches, 10)
    await pause(50)
  }
  await using worker = mill
    .worker()
    .handleMany(index, handleBatch, { size: 2 })
    .handle(sync, () => void (hasSynced = true))
    .handle(mail, () => void (mails += 1))
  await worker.start()
  await mill.enqueue(index)
  await until(() => hasSynced && mails >= batches)
  if (batches > MAX_LOSSES) throw new Error(`a job waited for ${batches} batches of another kind`)
}

/** A paused job keeps the only slot, and a newer job of its key becomes due afterwards. The trial stalls unless that one starts. */
export async function overtakeSlotHolder({ mill, trial, until }: Operator): Promise<void> {
  const queue = `${trial.name}-overtaken`
  const kind = defineJob(queue, {
    queue,
    lease: '10m',
    dedup: () => 'key',
    limits: { concurrency: 1, counts: 'jobs' },
  })
  await mill.enqueue(kind)
  let runs = 0
  await using worker = mill.worker().handle(kind, async (_input, run) => {
    runs += 1
    if (runs > 1) return undefined
    await mill.enqueue(kind, undefined, { delay: '2s' })
    return run.pause({ for: '1h' })
  })
  await worker.start()
  await until(() => runs > 1)
}
