import { setTimeout as pause } from 'node:timers/promises'
import { defineOutbox } from 'millrace'
import { z } from 'zod'
import type { Operator } from './operator.ts'

/** Under `onDead: 'halt'`, skips the messages that are still dead after the event, until the trial is over. */
export async function skipHaltedKeys(operator: Operator, driving: Promise<void>): Promise<void> {
  const { trial, mill, log, calls, until } = operator
  if (trial.onDead !== 'halt') return
  let isOver = false
  void Promise.allSettled([driving]).then(() => (isOver = true))
  await until(async () => {
    const halted = log.has('event-over') ? await mill.outboxes.halted(trial.name) : []
    for (const { id, key } of halted) {
      log.emit({ what: 'skipping', job: id })
      await calls.once(() => mill.outboxes.skip(trial.name, key))
    }
    return isOver
  }, 400)
}

/** Adds the messages 1 to 4 to one key, in ways that need an exact sequence. Those from 10 are rolled back. */
export async function sendMixedMessages({
  mill,
  pool,
  trial,
  log,
  until,
}: Operator): Promise<void> {
  const queue = `${trial.name}-messages`
  const outbox = defineOutbox(queue, {
    message: z.number().refine((number) => pause(number === 1 ? 50 : 0, true)),
    key: () => 'key',
    onDead: 'continue',
    queue,
    lease: '10m',
    limits: { concurrency: 1, counts: 'jobs' },
  })
  const messages: number[] = []
  const ids: string[] = []
  const client = await pool.connect()
  const send = (number: number) => mill.in(client).send(outbox, number)
  try {
    await client.query('begin')
    const undone = [10, 11, 12].map(send)
    await Promise.race(undone)
    await client.query('rollback')
    await Promise.allSettled(undone)
    await client.query('begin')
    for (const { id } of await Promise.all([1, 2, 3].map(send))) ids.push(id)
    await client.query('commit')
  } finally {
    client.release(true)
  }
  const [first = '', second = ''] = ids
  await mill.jobs.cancel(first)
  await mill.jobs.reschedule(second, { delay: '1h' })
  const copy = await mill.jobs.copy(first, { input: 4 })
  await using worker = mill.worker().deliver(outbox, (number) => messages.push(number))
  await worker.start()
  // The second message has the turn, and a run of the copy has found its key.
  await until(async () => {
    const job = await mill.jobs.get(copy.id)
    const { reasons } = await mill.jobs.explain(second)
    return job?.state === 'pending' && job.run > 0 && reasons.some(({ code }) => code === 'not-due')
  })
  await mill.jobs.retry(first)
  await mill.jobs.reschedule(second, { delay: 0 })
  await until(() => messages.includes(4))
  log.emit({ what: 'delivered', messages })
}
