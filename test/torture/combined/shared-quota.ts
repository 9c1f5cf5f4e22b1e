import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, open, RateLimited } from 'millrace'
import { now } from './log.ts'
import type { Operator } from './operator.ts'

/** A later stop leaves the worker less of the batch's minute than a stall takes, so the scenario is repeated. */
const MAX_STOP_MS = 15_000

/** Jobs wait a minute for their batch, on a worker that gets no notifications. A cancellation and a hold must stop them. */
export async function stopWaitingJobs(operator: Operator, attempt = 1): Promise<void> {
  const { mill, pool, member, trial, until } = operator
  const queue = `${trial.name}-waiting-${attempt}`
  const options = { queue, lease: '10m', limits: { concurrency: 10 } } as const
  const [index, sync] = [defineJob(`${queue}-index`, options), defineJob(`${queue}-sync`, options)]
  const database = member.isDistributed ? member.url : pool
  await using polling = await open(database, { schema: member.schema, wake: 'poll', logger: false })
  let ranAt: number | undefined
  await polling
    .worker()
    .handleMany(index, () => void (ranAt = now()), { size: 10, within: '1m' })
    .start()
  // A first claim takes many statements. On a busy machine, they must not use up the batch's minute.
  await mill.enqueue(sync)
  let hold: (() => Promise<unknown>) | undefined
  await until(async () => {
    const [handle] = await mill.claim({ kinds: [sync] })
    hold = handle && (() => handle.retry({ error: new RateLimited('1h') }))
    return hold !== undefined
  })
  for (const stop of ['cancel', 'hold']) {
    const since = now()
    const { id } = await mill.enqueue(index)
    const isClaimed = async (): Promise<boolean> => (await mill.jobs.get(id))?.state === 'running'
    await until(async () => ranAt !== undefined || (await isClaimed()))
    await (stop === 'cancel' ? mill.jobs.cancel(id) : hold?.())
    const stopMs = now() - since
    if (stopMs > MAX_STOP_MS) return await stopWaitingJobs(operator, attempt + 1)
    await until(async () => !(await isClaimed()))
    if (ranAt !== undefined)
      throw new Error(`a batch ran after ${ranAt - since} ms, despite a ${stop} after ${stopMs} ms`)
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
