import { open, shutdownSignal } from 'millrace'
import type { Mill } from 'millrace'
import { setTimeout as pause } from 'node:timers/promises'
import { createFactLog } from '../history/log.ts'
import type { FactLog } from '../history/log.ts'
import { orders } from './orders.ts'
import type { Orders } from './orders.ts'
import type { ProgramSettings } from '../process.ts'
import { between, pick, seededRandom } from '../random.ts'
import type { Random } from '../random.ts'
import { createWarningLogger } from './warnings.ts'
import { randomTask, plainTask, task } from './task.ts'
import type { Task } from './task.ts'

/**
 * A producer that enqueues tasks in every possible way: one by one, many at once, and in
 * transactions of its own that it commits or rolls back.
 */
export interface ProducerSettings extends ProgramSettings {
  readonly seed: number
  /** The number of its first task. */
  readonly first: number
  /** How many; null: until SIGTERM. */
  readonly jobs: number | null
  /** How many a second at most; null: as fast as the database responds. */
  readonly perSecond: number | null
  readonly leaseMs: number
  readonly tasks: 'plain' | 'any'
}

/** Tasks in one step. */
const TASKS_PER_STEP = 20
/** Applies if no rate slows the producer down. */
const MAX_STEPS_IN_FLIGHT = 8

interface ProducerContext {
  readonly mill: Mill
  readonly emit: FactLog
  readonly orders: Orders
  readonly leaseMs: number
}

async function produce(settings: ProducerSettings): Promise<void> {
  const { url, perSecond, leaseMs } = settings
  const mill = await open(url, { logger: createWarningLogger(settings.log) })
  const name = `producer-${settings.first}`
  const context = { mill, emit: createFactLog(settings.log, name), orders: orders(url), leaseMs }
  const stop = shutdownSignal()
  process.send?.('producer')
  const steps = stepsOf(settings)
  const intervalMs = perSecond === null ? 0 : (TASKS_PER_STEP / perSecond) * 1_000
  const loop = async (): Promise<void> => {
    for (let step = steps.next(); step.done !== true && !stop.aborted; step = steps.next()) {
      await Promise.all([step.value(context), pause(intervalMs)])
    }
  }
  await Promise.all(Array.from({ length: perSecond === null ? MAX_STEPS_IN_FLIGHT : 1 }, loop))
  await context.orders.close()
  await mill.close()
}

/** The tasks of a step, and the way they are enqueued. */
type Step = (context: ProducerContext) => Promise<void>

function* stepsOf({ seed, first, jobs, tasks, leaseMs }: ProducerSettings): Generator<Step, void> {
  const random = seededRandom(seed)
  const end = jobs === null ? Number.POSITIVE_INFINITY : first + jobs
  for (let number = first; number < end; number += TASKS_PER_STEP) {
    const numbers = Array.from(
      { length: Math.min(TASKS_PER_STEP, end - number) },
      (_, index) => number + index,
    )
    const step = numbers.map((each) =>
      tasks === 'plain' ? plainTask(each, random) : randomTask(each, random, leaseMs),
    )
    const method = randomMethod(random)
    yield (context) => method(step, context)
  }
}

type EnqueueMethod = (tasks: readonly Task[], context: ProducerContext) => Promise<void>

function randomMethod(random: Random): EnqueueMethod {
  return pick<EnqueueMethod>(random, [
    [(tasks, context) => oneByOne(tasks, context, 0), 4],
    [(tasks, context) => oneByOne(tasks, context, between(random, 1, 3_000)), 1],
    [allAtOnce, 3],
    [committed, 1],
    [rolledBack, 1],
  ])
}

// Delayed ones expire, too, but long after they have been run.
async function oneByOne(
  tasks: readonly Task[],
  { mill, emit, leaseMs }: ProducerContext,
  delay: number,
): Promise<void> {
  const dueAt = Date.now() + delay
  const options = delay === 0 ? {} : { delay, expires: EXPIRES_MS }
  const expiresAt = delay === 0 ? null : dueAt + EXPIRES_MS
  const results = tasks.map(async (each) => {
    try {
      const { id } = await mill.enqueue(task, each, { lease: leaseMs, ...options })
      emit({ what: 'enqueued', job: id, enqueue: each.number, dueAt, expiresAt })
    } catch {
      emit({ what: 'in-doubt', enqueue: each.number, hasOrderRow: false })
    }
  })
  await Promise.all(results)
}

const EXPIRES_MS = 3_600_000

async function allAtOnce(tasks: readonly Task[], context: ProducerContext): Promise<void> {
  const { mill, emit, leaseMs } = context
  const dueAt = Date.now()
  try {
    const results = await mill.enqueueMany(task, tasks, { lease: leaseMs })
    emitEnqueued(tasks, results, { emit, dueAt })
  } catch {
    for (const { number } of tasks) emit({ what: 'in-doubt', enqueue: number, hasOrderRow: false })
  }
}

async function committed(tasks: readonly Task[], context: ProducerContext): Promise<void> {
  const { mill, emit, leaseMs } = context
  const numbers = tasks.map(({ number }) => number)
  const dueAt = Date.now()
  try {
    const results = await context.orders.write(numbers, async (transaction) =>
      mill.in(transaction).enqueueMany(task, tasks, { lease: leaseMs }),
    )
    emitEnqueued(tasks, results, { emit, dueAt })
  } catch {
    // The commit may have applied: the order rows show whether it did.
    for (const enqueue of numbers) emit({ what: 'in-doubt', enqueue, hasOrderRow: true })
  }
}

async function rolledBack(tasks: readonly Task[], context: ProducerContext): Promise<void> {
  const { mill, emit, leaseMs } = context
  const numbers = tasks.map(({ number }) => number)
  const rollback = new Error('changed its mind')
  await context.orders
    .write(numbers, async (transaction) => {
      await mill.in(transaction).enqueueMany(task, tasks, { lease: leaseMs })
      throw rollback
    })
    // Whatever ended it, there was no commit.
    .catch(() => undefined)
  for (const enqueue of numbers) emit({ what: 'rolled-back', enqueue })
}

function emitEnqueued(
  tasks: readonly Task[],
  results: readonly { readonly id: string }[],
  { emit, dueAt }: { readonly emit: FactLog; readonly dueAt: number },
): void {
  for (const [index, { id }] of results.entries()) {
    const enqueue = tasks[index]?.number ?? -1
    emit({ what: 'enqueued', job: id, enqueue, dueAt, expiresAt: null })
  }
}

// Exits with its parent. The IPC channel keeps it alive, so it disconnects at the end.
process.on('disconnect', () => process.exit())
const settings: ProducerSettings = JSON.parse(process.argv[2] ?? '')
await produce(settings)
process.disconnect?.()
