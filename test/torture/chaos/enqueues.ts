import { setTimeout as pause } from 'node:timers/promises'
import type { EnqueueResult, Mill } from 'millrace'
import { ulid } from 'ulid'
import type { FactLog } from '../history/log.ts'
import type { Orders } from '../processes/orders.ts'
import { between } from '../random.ts'
import type { Random } from '../random.ts'
import { anyTask, task } from '../processes/task.ts'
import type { Complain } from './complaints.ts'
import { doomed, gathered, LEASE_MS, narrow, paged, parent, single, timely } from './kinds.ts'
import { persist } from './patience.ts'
import { trueNow } from './true-time.ts'

/** What a producer needs: its client, its log, and the next number. */
export interface Producing {
  readonly mill: Mill
  readonly tell: FactLog
  readonly orders: Orders
  readonly random: Random
  readonly signal: AbortSignal
  readonly complain: Complain
  nextNumber(): number
}

/**
 * Enqueues one job, with an id of the caller or without. If no response came, the job may exist or not.
 * With an id the call is repeated until it gets one, as applications do that must know. Without, the
 * log says that the outcome is unknown.
 */
async function enqueueOne(
  producing: Producing,
  about: { readonly number: number; readonly dueAt?: number; readonly expiresAt?: number },
  send: (id: string | undefined) => Promise<EnqueueResult>,
): Promise<string | undefined> {
  const { tell, random, signal, complain } = producing
  const { number, dueAt = trueNow(), expiresAt = null } = about
  const id = random() < 0.4 ? ulid() : undefined
  try {
    const once = (): Promise<EnqueueResult> => send(id)
    const answer = await (id === undefined ? once() : persist(once, signal))
    tell({ what: 'enqueued', job: answer.id, enqueue: number, dueAt, expiresAt })
    return answer.id
  } catch (error) {
    if (!signal.aborted) complain('enqueue', error)
    tell({ what: 'unanswered', enqueue: number, beside: false })
    return undefined
  }
}

export async function enqueueTask(producing: Producing): Promise<void> {
  const { mill, random } = producing
  const number = producing.nextNumber()
  const input = anyTask(number, random, LEASE_MS)
  const priority = random() < 0.3 ? 'low' : 'normal'
  await enqueueOne(producing, { number }, (id) =>
    mill.enqueue(task, input, { id, priority, lease: LEASE_MS }),
  )
}

export async function enqueueTasks(producing: Producing): Promise<void> {
  const { mill, tell, random, complain } = producing
  const tasks = Array.from({ length: 8 }, () => anyTask(producing.nextNumber(), random, LEASE_MS))
  const dueAt = trueNow()
  try {
    const answers = await mill.enqueueMany(task, tasks, { lease: LEASE_MS })
    for (const [index, { id: job }] of answers.entries()) {
      tell({ what: 'enqueued', job, enqueue: tasks[index]?.number ?? -1, dueAt, expiresAt: null })
    }
  } catch (error) {
    complain('enqueueMany', error)
    for (const { number } of tasks) tell({ what: 'unanswered', enqueue: number, beside: false })
  }
}

/** In a transaction of the application's, with its orders, committed or not. */
export async function enqueueInside(producing: Producing): Promise<void> {
  const { mill, tell, random, orders } = producing
  const tasks = Array.from({ length: 4 }, () => anyTask(producing.nextNumber(), random, LEASE_MS))
  const numbers = tasks.map(({ number }) => number)
  const isMeant = random() < 0.7
  const dueAt = trueNow()
  let isCommitting = false
  try {
    const answers = await orders.write(numbers, async (transaction) => {
      const written = await mill.in(transaction).enqueueMany(task, tasks, { lease: LEASE_MS })
      if (!isMeant) throw new Error('changed its mind')
      isCommitting = true
      return written
    })
    for (const [index, { id: job }] of answers.entries()) {
      tell({ what: 'enqueued', job, enqueue: numbers[index] ?? -1, dueAt, expiresAt: null })
    }
  } catch {
    // A commit may have applied: the orders beside the jobs tell. Before it there was none.
    for (const number of numbers) {
      if (isCommitting) tell({ what: 'unanswered', enqueue: number, beside: true })
      else tell({ what: 'rolled-back', enqueue: number })
    }
  }
}

export async function enqueueGathered(producing: Producing): Promise<void> {
  const { mill, random } = producing
  const number = producing.nextNumber()
  const key = `key ${between(random, 1, 8)}`
  const delay = random() < 0.5 ? 0 : between(random, 1, 400)
  await enqueueOne(producing, { number }, (id) =>
    mill.enqueue(gathered, { key, enqueues: [number] }, { id, delay }),
  )
}

export async function enqueuePaged(producing: Producing): Promise<void> {
  const number = producing.nextNumber()
  const pages = between(producing.random, 0, 4)
  await enqueueOne(producing, { number }, (id) =>
    producing.mill.enqueue(paged, { number, pages }, { id }),
  )
}

export async function enqueueParent(producing: Producing): Promise<void> {
  const { mill, random } = producing
  const number = producing.nextNumber()
  const input = { number, children: between(random, 0, 3), failures: random() < 0.2 ? 1 : 0 }
  await enqueueOne(producing, { number }, (id) => mill.enqueue(parent, input, { id }))
}

export async function enqueueTimely(producing: Producing): Promise<void> {
  const { mill, random } = producing
  const number = producing.nextNumber()
  const dueAt = Math.ceil(trueNow()) + between(random, 0, 3_000)
  const expiresAt = dueAt + between(random, 200, 4_000)
  const input = { number, expiresAt }
  const options = { at: new Date(dueAt), expires: new Date(expiresAt) }
  await enqueueOne(producing, { number, dueAt, expiresAt }, (id) =>
    mill.enqueue(timely, input, { ...options, id }),
  )
}

export async function enqueueNarrow(producing: Producing): Promise<void> {
  const number = producing.nextNumber()
  const input = { number, ms: between(producing.random, 1, 60) }
  await enqueueOne(producing, { number }, (id) => producing.mill.enqueue(narrow, input, { id }))
}

export async function enqueueSingle(producing: Producing): Promise<void> {
  const { mill, random } = producing
  const number = producing.nextNumber()
  const input = { number, ms: between(random, 1, 100), key: `one ${between(random, 1, 4)}` }
  await enqueueOne(producing, { number }, (id) => mill.enqueue(single, input, { id }))
}

export async function enqueueDoomed(producing: Producing): Promise<void> {
  const { mill, random, complain, signal } = producing
  const number = producing.nextNumber()
  const input = { number, ms: between(random, 50, 1_500) }
  const job = await enqueueOne(producing, { number }, (id) => mill.enqueue(doomed, input, { id }))
  if (job === undefined) return
  await pause(between(random, 0, 1_000))
  const cancelled = persist(() => mill.jobs.cancel(job, { by: 'its producer' }), signal)
  await cancelled.catch((error: unknown) => complain('cancel', error))
}
