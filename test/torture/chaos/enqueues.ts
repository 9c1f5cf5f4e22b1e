import { setTimeout as pause } from 'node:timers/promises'
import type { EnqueueResult, Mill } from 'millrace'
import { ulid } from 'ulid'
import type { FactLog } from '../history/log.ts'
import type { Orders } from '../processes/orders.ts'
import { between } from '../random.ts'
import type { Random } from '../random.ts'
import { randomTask, task } from '../processes/task.ts'
import type { LogError } from './error-log.ts'
import { doomed, gathered, LEASE_MS, narrow, paged, parent, single, timely } from './kinds.ts'
import { retryOnDatabaseError } from './retry.ts'
import { trueNow } from './true-time.ts'

/** What a producer needs: its client, its log, and the next number. */
export interface ProducerContext {
  readonly mill: Mill
  readonly emit: FactLog
  readonly orders: Orders
  readonly random: Random
  readonly signal: AbortSignal
  readonly logError: LogError
  nextNumber(): number
}

/**
 * Enqueues one job, with an id of the caller or without. If no response came, the job may exist or
 * not. With an id the call is repeated until it gets one, as in an application that must know the
 * outcome. Without, the log says that the outcome is unknown.
 */
async function enqueueOne(
  context: ProducerContext,
  details: { readonly number: number; readonly dueAt?: number; readonly expiresAt?: number },
  send: (id: string | undefined) => Promise<EnqueueResult>,
): Promise<string | undefined> {
  const { emit, random, signal, logError } = context
  const { number, dueAt = trueNow(), expiresAt = null } = details
  const id = random() < 0.4 ? ulid() : undefined
  try {
    const once = (): Promise<EnqueueResult> => send(id)
    const result = await (id === undefined ? once() : retryOnDatabaseError(once, signal))
    emit({ what: 'enqueued', job: result.id, enqueue: number, dueAt, expiresAt })
    return result.id
  } catch (error) {
    if (!signal.aborted) logError('enqueue', error)
    emit({ what: 'in-doubt', enqueue: number, hasOrderRow: false })
    return undefined
  }
}

export async function enqueueTask(context: ProducerContext): Promise<void> {
  const { mill, random } = context
  const number = context.nextNumber()
  const input = randomTask(number, random, LEASE_MS)
  const priority = random() < 0.3 ? 'low' : 'normal'
  await enqueueOne(context, { number }, (id) =>
    mill.enqueue(task, input, { id, priority, lease: LEASE_MS }),
  )
}

export async function enqueueTasks(context: ProducerContext): Promise<void> {
  const { mill, emit, random, logError } = context
  const tasks = Array.from({ length: 8 }, () => randomTask(context.nextNumber(), random, LEASE_MS))
  const dueAt = trueNow()
  try {
    const results = await mill.enqueueMany(task, tasks, { lease: LEASE_MS })
    for (const [index, { id: job }] of results.entries()) {
      emit({ what: 'enqueued', job, enqueue: tasks[index]?.number ?? -1, dueAt, expiresAt: null })
    }
  } catch (error) {
    logError('enqueueMany', error)
    for (const { number } of tasks) emit({ what: 'in-doubt', enqueue: number, hasOrderRow: false })
  }
}

/** In a transaction of the application's, with its orders, committed or not. */
export async function enqueueInTransaction(context: ProducerContext): Promise<void> {
  const { mill, emit, random, orders } = context
  const tasks = Array.from({ length: 4 }, () => randomTask(context.nextNumber(), random, LEASE_MS))
  const numbers = tasks.map(({ number }) => number)
  const shouldCommit = random() < 0.7
  const dueAt = trueNow()
  let isCommitting = false
  try {
    const results = await orders.write(numbers, async (transaction) => {
      const written = await mill.in(transaction).enqueueMany(task, tasks, { lease: LEASE_MS })
      if (!shouldCommit) throw new Error('changed its mind')
      isCommitting = true
      return written
    })
    for (const [index, { id: job }] of results.entries()) {
      emit({ what: 'enqueued', job, enqueue: numbers[index] ?? -1, dueAt, expiresAt: null })
    }
  } catch {
    // A failed commit may have applied: the order rows show whether it did. Any earlier error is a
    // rollback.
    for (const number of numbers) {
      if (isCommitting) emit({ what: 'in-doubt', enqueue: number, hasOrderRow: true })
      else emit({ what: 'rolled-back', enqueue: number })
    }
  }
}

export async function enqueueGathered(context: ProducerContext): Promise<void> {
  const { mill, random } = context
  const number = context.nextNumber()
  const key = `key ${between(random, 1, 8)}`
  const delay = random() < 0.5 ? 0 : between(random, 1, 400)
  await enqueueOne(context, { number }, (id) =>
    mill.enqueue(gathered, { key, enqueues: [number] }, { id, delay }),
  )
}

export async function enqueuePaged(context: ProducerContext): Promise<void> {
  const number = context.nextNumber()
  const pages = between(context.random, 0, 4)
  await enqueueOne(context, { number }, (id) =>
    context.mill.enqueue(paged, { number, pages }, { id }),
  )
}

export async function enqueueParent(context: ProducerContext): Promise<void> {
  const { mill, random } = context
  const number = context.nextNumber()
  const input = { number, children: between(random, 0, 3), failures: random() < 0.2 ? 1 : 0 }
  await enqueueOne(context, { number }, (id) => mill.enqueue(parent, input, { id }))
}

export async function enqueueTimely(context: ProducerContext): Promise<void> {
  const { mill, random } = context
  const number = context.nextNumber()
  const dueAt = Math.ceil(trueNow()) + between(random, 0, 3_000)
  const expiresAt = dueAt + between(random, 200, 4_000)
  const input = { number, expiresAt }
  const options = { at: new Date(dueAt), expires: new Date(expiresAt) }
  await enqueueOne(context, { number, dueAt, expiresAt }, (id) =>
    mill.enqueue(timely, input, { ...options, id }),
  )
}

export async function enqueueNarrow(context: ProducerContext): Promise<void> {
  const number = context.nextNumber()
  const input = { number, ms: between(context.random, 1, 60) }
  await enqueueOne(context, { number }, (id) => context.mill.enqueue(narrow, input, { id }))
}

export async function enqueueSingle(context: ProducerContext): Promise<void> {
  const { mill, random } = context
  const number = context.nextNumber()
  const input = { number, ms: between(random, 1, 100), key: `one ${between(random, 1, 4)}` }
  await enqueueOne(context, { number }, (id) => mill.enqueue(single, input, { id }))
}

export async function enqueueDoomed(context: ProducerContext): Promise<void> {
  const { mill, random, logError, signal } = context
  const number = context.nextNumber()
  const input = { number, ms: between(random, 50, 1_500) }
  const job = await enqueueOne(context, { number }, (id) => mill.enqueue(doomed, input, { id }))
  if (job === undefined) return
  await pause(between(random, 0, 1_000))
  const cancelled = retryOnDatabaseError(
    () => mill.jobs.cancel(job, { by: 'its producer' }),
    signal,
  )
  await cancelled.catch((error: unknown) => logError('cancel', error))
}
