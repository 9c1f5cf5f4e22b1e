import * as fc from 'fast-check'
import type { Fact, RunFact } from './fact.ts'
import { createHistoryBuilder } from './valid-history.ts'
import type { HistoryBuilder } from './valid-history.ts'

/**
 * The parameters of a random valid history. `buildHistory` turns them into the facts that the
 * processes would log.
 */
export interface HistorySpec {
  readonly jobs: readonly JobSpec[]
  /** How long each holder keeps the lock, and whether it releases it or stalls. */
  readonly holds: readonly { readonly ms: number; readonly stalls: boolean }[]
  readonly boundaries: number
  readonly events: number
  /** Where the consumer that handles at least once was killed: it sees that event again. */
  readonly killedAt: readonly number[]
}

interface JobSpec {
  readonly delay: number
  readonly expires: number | null
  readonly ends: 'completed' | 'dead' | 'waits'
  /** What became of the runs before the last. */
  readonly runs: readonly RunSpec[]
}

interface RunSpec {
  readonly ms: number
  readonly ending: 'retried' | 'killed' | 'frozen'
  readonly backoff: number
}

const run: fc.Arbitrary<RunSpec> = fc.record({
  ms: fc.integer({ min: 0, max: 5_000 }),
  ending: fc.constantFrom('retried', 'killed', 'frozen'),
  backoff: fc.integer({ min: 0, max: 5_000 }),
})

export const histories: fc.Arbitrary<HistorySpec> = fc.record({
  jobs: fc.array(
    fc.record({
      delay: fc.integer({ min: 0, max: 5_000 }),
      expires: fc.option(fc.integer({ min: 100_000, max: 200_000 })),
      ends: fc.constantFrom('completed', 'completed', 'dead', 'waits'),
      runs: fc.array(run, { maxLength: 3 }),
    }),
    { maxLength: 5 },
  ),
  holds: fc.array(fc.record({ ms: fc.integer({ min: 1, max: 1_000 }), stalls: fc.boolean() }), {
    maxLength: 6,
  }),
  boundaries: fc.nat(5),
  events: fc.nat(6),
  killedAt: fc.array(fc.nat(5), { maxLength: 3 }),
})

export function buildHistory(spec: HistorySpec): readonly Fact[] {
  const history = createHistoryBuilder()
  for (const [index, job] of spec.jobs.entries()) addJob(history, `J${index}`, job)
  addHolds(history, spec.holds)
  addFires(history, spec.boundaries)
  addEvents(history, spec)
  return history.facts
}

const LEASE_MS = 3_000
const TTL = 400
const WORK = { kind: 'work', queue: 'default', isTransactional: true } as const

// Each run has a worker of its own with a cap of 1, as if a process ran one job only.
function addJob(
  history: HistoryBuilder,
  job: string,
  { delay, expires, ends, runs }: JobSpec,
): void {
  const { emit, advance } = history
  const enqueued = advance(1)
  const expiresAt = expires === null ? null : enqueued + expires
  emit('P', { what: 'enqueued', job, enqueue: enqueued, dueAt: enqueued + delay, expiresAt })
  advance(delay)
  for (const [index, each] of runs.entries()) addFailedRun(history, { job, run: index + 1 }, each)
  if (ends === 'waits') {
    emit('tables', { what: 'stored', job, enqueue: enqueued, places: ['ready'] })
    return
  }
  const last = { job, run: runs.length + 1, worker: `${job}-${runs.length + 1}` }
  const startedAt = join(history, last)
  const recordedAt = advance(10)
  emit(last.worker, { what: 'returned', ...last })
  emit(last.worker, { what: 'settled', ...last, outcome: ends, applied: true })
  const record = { startedAt, recordedAt, dueAt: null }
  emit('tables', { what: 'recorded', ...last, outcome: ends, ...record })
  emit('tables', { what: 'stored', job, enqueue: enqueued, places: ['finished'] })
  if (ends === 'completed') emit('tables', { what: 'effect', ...last })
}

function addFailedRun(
  history: HistoryBuilder,
  { job, run: number }: { readonly job: string; readonly run: number },
  { ms, ending, backoff }: RunSpec,
): void {
  const { emit, advance } = history
  const own = { job, run: number, worker: `${job}-${number}` }
  const startedAt = join(history, own)
  const over = advance(ms)
  if (ending === 'retried') {
    emit(own.worker, { what: 'returned', ...own })
    emit(own.worker, { what: 'settled', ...own, outcome: 'retried', applied: true })
  } else {
    const to = ending === 'killed' ? null : over + 2 * LEASE_MS
    emit('harness', {
      what: 'fault',
      how: ending === 'killed' ? 'kill' : 'freeze',
      target: own.worker,
      from: over,
      to,
    })
    advance(LEASE_MS)
  }
  const recordedAt = advance(1)
  const dueAt = recordedAt + backoff
  const outcome = ending === 'retried' ? 'retried' : 'stale-recovered'
  emit('tables', { what: 'recorded', ...own, outcome, startedAt, recordedAt, dueAt })
  advance(backoff)
}

type Own = Pick<Extract<RunFact, { what: 'started' }>, 'job' | 'run' | 'worker'>

function join({ emit, advance }: HistoryBuilder, own: Own): number {
  const caps = { concurrency: 1, queues: { default: 1 }, kinds: { work: 1 } }
  emit(own.worker, { what: 'joined', worker: own.worker, ...caps })
  const startedAt = advance(1)
  emit(own.worker, { what: 'started', ...own, ...WORK })
  return startedAt
}

function addHolds({ emit, advance }: HistoryBuilder, holds: HistorySpec['holds']): void {
  const lock = 'drawn'
  for (const [index, { ms, stalls }] of holds.entries()) {
    const own = { lock, token: index * 7 + 1 }
    const process = `H${index}`
    const from = advance(1)
    emit(process, { what: 'took', ...own, from, until: from + TTL })
    advance(Math.min(ms, TTL - 10))
    const until = advance(1) + TTL
    emit(process, { what: 'extended', ...own, until })
    if (stalls) advance(TTL + 1)
    else emit(process, { what: 'let-go', ...own })
  }
}

function addFires({ emit }: HistoryBuilder, boundaries: number): void {
  for (let index = 1; index <= boundaries; index += 1) {
    const fire = { schedule: 'drawn', boundary: index * 60_000 }
    emit('harness', { what: 'due', ...fire })
    emit('tables', { what: 'fired', ...fire })
  }
}

function addEvents({ emit }: HistoryBuilder, { events, killedAt }: HistorySpec): void {
  const stream = 'drawn'
  for (const consumer of ['once', 'again']) {
    emit('harness', { what: 'follows', consumer, stream, isOnce: consumer === 'once' })
  }
  for (let offset = 1; offset <= events; offset += 1) {
    const event = { stream, event: `E${offset}` }
    emit('P', { what: 'published', ...event })
    emit('tables', { what: 'sequenced', ...event, offset })
    emit('C1', { what: 'saw', consumer: 'once', ...event, offset })
    emit('C2', { what: 'saw', consumer: 'again', ...event, offset })
    if (killedAt.includes(offset)) emit('C3', { what: 'saw', consumer: 'again', ...event, offset })
  }
}
