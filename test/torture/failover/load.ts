import { setTimeout as pause } from 'node:timers/promises'
import { defineStream, open, typed } from 'millrace'
import type { Mill } from 'millrace'
import { createId } from '../../../src/core/id.ts'
import { failoverWorker, pulse } from './worker-process.ts'
import type { FactData, Fact } from '../history/fact.ts'
import { seededRandom } from '../random.ts'
import { randomTask, task } from '../processes/task.ts'

/** The running load, and the facts that it has logged so far. */
export interface FailoverLoad {
  readonly facts: readonly Fact[]
  /** The first instants after this one at which each activity resumed. */
  resumedAfter(instant: number): Readonly<Record<string, number>>
  /** Stops all producers, and resolves when they have ended. */
  stopProducers(): Promise<void>
  close(): Promise<void>
}

export const STREAM = 'moves'
export const SCHEDULE = 'pulse'
export const PULSE_MS = 500
const LOCK_TTL_MS = 3_000
const INTERVAL_MS = 20
const BURST_SIZE = 4

const moves = defineStream(STREAM, { data: typed<{ n: number }>() })
export interface LoadOptions {
  readonly seed: number
  readonly leaseMs: number
  readonly consumerLeaseMs?: number | undefined
}

/**
 * Producer, worker, publisher, two consumers, two contenders for one lock, and a schedule, each
 * over both hosts.
 */
export async function startLoad(url: string, options: LoadOptions): Promise<FailoverLoad> {
  const facts: Fact[] = []
  const createEmitter = (process: string) => (details: FactData) => {
    facts.push({ at: Date.now(), process, ...details })
  }
  const over = new AbortController()
  const reading = new AbortController()
  const mills = await Promise.all(
    ['producer', 'worker', 'other'].map(() => open(url, { logger: false })),
  )
  const [producer, workerMill, other] = mills
  if (producer === undefined || workerMill === undefined || other === undefined)
    throw new Error('none')
  await producer.schedule(SCHEDULE, { kind: pulse, every: PULSE_MS, catchUp: { all: 1_000 } })
  const worker = await failoverWorker(workerMill, createEmitter)
  const producing = [
    runProducer({ mill: producer, emit: createEmitter('producer'), signal: over.signal }, options),
    runPublisher({ mill: producer, emit: createEmitter('publisher'), signal: over.signal }),
    runLockHolder({ mill: producer, emit: createEmitter('holder 1'), signal: over.signal }),
    runLockHolder({ mill: other, emit: createEmitter('holder 2'), signal: over.signal }),
  ]
  const lease = options.consumerLeaseMs
  const readers = [
    runSubscriber(
      { mill: workerMill, emit: createEmitter('reader'), signal: reading.signal },
      lease,
    ),
    runConsumer({ mill: other, emit: createEmitter('totals'), signal: reading.signal }, lease),
  ]

  return {
    facts,
    resumedAfter: (instant) => firstAfter(facts, instant),
    async stopProducers() {
      over.abort()
      await Promise.all(producing)
    },
    async close() {
      over.abort()
      reading.abort()
      await Promise.all([...producing, ...readers])
      await worker.stop()
      await Promise.all(mills.map((mill) => mill.close()))
    },
  }
}

interface LoopContext {
  readonly mill: Mill
  readonly emit: (details: FactData) => void
  readonly signal: AbortSignal
}

async function runProducer(
  { mill, emit, signal }: LoopContext,
  { seed, leaseMs }: LoadOptions,
): Promise<void> {
  const random = seededRandom(seed)
  const open: Promise<void>[] = []
  for (let number = 0; !signal.aborted; number += 1) {
    if (number % BURST_SIZE === 0) await pause(INTERVAL_MS)
    open.push(enqueueOne(number))
  }
  await Promise.all(open)

  async function enqueueOne(number: number): Promise<void> {
    const dueAt = Date.now()
    try {
      const input = randomTask(number, random, leaseMs)
      const { id } = await mill.enqueue(task, input, { lease: leaseMs })
      emit({ what: 'enqueued', job: id, enqueue: number, dueAt, expiresAt: null })
    } catch {
      emit({ what: 'in-doubt', enqueue: number, hasOrderRow: false })
    }
  }
}

/** The caller sets the id, because only the end shows whether a failed publish was committed. */
async function runPublisher({ mill, emit, signal }: LoopContext): Promise<void> {
  for (let n = 1; !signal.aborted; n += 1) {
    await pause(INTERVAL_MS)
    const id = createId(Date.now())
    await mill.publish(moves, { n }, { id }).then(
      () => emit({ what: 'published', stream: STREAM, event: id }),
      () => undefined,
    )
  }
}

async function runLockHolder({ mill, emit, signal }: LoopContext): Promise<void> {
  while (!signal.aborted) {
    try {
      await using lock = await mill.lock('leader', { ttl: LOCK_TTL_MS, signal })
      const until = lock.expiresAt.getTime()
      const own = { lock: 'leader', token: lock.token }
      emit({ what: 'took', ...own, from: until - LOCK_TTL_MS, until })
      lock.signal.addEventListener('abort', () => emit({ what: 'lost', ...own }), { once: true })
      await pause(200, undefined, { signal: lock.signal }).catch(() => undefined)
      const renewed = lock.expiresAt.getTime()
      if (renewed > until) emit({ what: 'extended', ...own, until: renewed })
      if (!lock.signal.aborted) emit({ what: 'let-go', ...own })
    } catch {
      // No server was available.
    }
  }
}

async function runSubscriber({ mill, emit, signal }: LoopContext, lease?: number): Promise<void> {
  emit({ what: 'follows', consumer: 'reader', stream: STREAM, isOnce: false })
  while (!signal.aborted) {
    try {
      const options = { as: 'reader', from: 'start', lease, signal } as const
      for await (const { offset, id } of mill.subscribe(moves, options)) {
        emit({ what: 'saw', consumer: 'reader', stream: STREAM, event: id, offset })
      }
    } catch {
      await pause(50)
    }
  }
}

/** Its effects are committed with its offset, and what it consumed is read from those rows. */
async function runConsumer({ mill, emit, signal }: LoopContext, lease?: number): Promise<void> {
  emit({ what: 'follows', consumer: 'totals', stream: STREAM, isOnce: true })
  while (!signal.aborted) {
    try {
      await mill.consume(
        moves,
        { as: 'totals', from: 'start', lease, signal },
        async (events, tx) => {
          for (const { offset, id } of events) {
            await tx.query('insert into totals (event_offset, event) values ($1, $2)', [offset, id])
          }
        },
      )
    } catch {
      await pause(50)
    }
  }
}

const ACTIVITIES: readonly (readonly [part: string, what: FactData['what']])[] = [
  ['an enqueue', 'enqueued'],
  ['a run', 'started'],
  ['a settlement', 'settled'],
  ['an event read', 'saw'],
  ['a lock', 'took'],
]

function firstAfter(facts: readonly Fact[], instant: number): Readonly<Record<string, number>> {
  return Object.fromEntries(
    ACTIVITIES.flatMap(([part, what]) => {
      const first = facts.find((fact) => fact.what === what && fact.at > instant)
      return first === undefined ? [] : [[part, first.at - instant]]
    }),
  )
}
