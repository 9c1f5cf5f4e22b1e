import type { FactData, Fact } from './fact.ts'

/** Builds a history whose facts are a millisecond apart, unless `advance` adds more. */
export interface HistoryBuilder {
  readonly facts: readonly Fact[]
  emit(process: string, details: FactData): void
  advance(ms: number): number
}

export function createHistoryBuilder(from = 1_000_000): HistoryBuilder {
  const facts: Fact[] = []
  let now = from
  return {
    facts,
    emit(process, details) {
      now += 1
      facts.push({ at: now, process, ...details })
    },
    advance(ms) {
      now += ms
      return now
    },
  }
}

/**
 * One history with every type of fact and no violation: a job that fails once and then completes by
 * another worker, one that was taken from a killed worker, one that waits; an enqueue that was
 * rolled back, a schedule, a stream with two consumers, a lock with three holders.
 */
export function validHistory(): readonly Fact[] {
  const history = createHistoryBuilder()
  addJobs(history)
  addSchedule(history)
  addStream(history)
  addLock(history)
  return history.facts
}

function addJobs({ emit, advance }: HistoryBuilder): void {
  const caps = { concurrency: 2, queues: { mail: 1 }, kinds: { send: 1 } }
  for (const worker of ['A', 'B']) emit(worker, { what: 'joined', worker, ...caps })
  const enqueued = advance(1_000)
  const enqueue = { what: 'enqueued', dueAt: enqueued, expiresAt: enqueued + 60_000 } as const
  for (const [index, job] of ['J1', 'J2', 'J3'].entries())
    emit('P', { ...enqueue, job, enqueue: index })
  emit('P', { what: 'rolled-back', enqueue: 3 })

  const run = { kind: 'send', queue: 'mail', isTransactional: true } as const
  // J1 fails in A, is due half a second later, and completes in B.
  const first = advance(10)
  emit('A', { what: 'started', job: 'J1', run: 1, worker: 'A', ...run })
  advance(20)
  emit('A', { what: 'returned', job: 'J1', run: 1 })
  const failed = advance(5)
  emit('A', { what: 'settled', job: 'J1', run: 1, worker: 'A', outcome: 'retried', applied: true })
  advance(500)
  const second = advance(10)
  emit('B', { what: 'started', job: 'J1', run: 2, worker: 'B', ...run })
  advance(20)
  emit('B', { what: 'returned', job: 'J1', run: 2 })
  const done = advance(5)
  emit('B', {
    what: 'settled',
    job: 'J1',
    run: 2,
    worker: 'B',
    outcome: 'completed',
    applied: true,
  })

  // J2 is with A, which is killed; B takes it over.
  const lost = advance(10)
  emit('A', { what: 'started', job: 'J2', run: 1, worker: 'A', ...run })
  const killed = advance(10)
  emit('harness', { what: 'fault', how: 'kill', target: 'A', from: killed, to: null })
  const taken = advance(4_000)
  advance(1_000)
  const again = advance(10)
  emit('B', { what: 'started', job: 'J2', run: 2, worker: 'B', ...run })
  advance(20)
  emit('B', { what: 'returned', job: 'J2', run: 2 })
  const ended = advance(5)
  emit('B', {
    what: 'settled',
    job: 'J2',
    run: 2,
    worker: 'B',
    outcome: 'completed',
    applied: true,
  })

  const record = { what: 'recorded', dueAt: null, outcome: 'completed' } as const
  const retried = { outcome: 'retried', dueAt: failed + 500 }
  const gone = { outcome: 'stale-recovered', dueAt: taken + 1_000 }
  emit('tables', {
    ...record,
    job: 'J1',
    run: 1,
    worker: 'A',
    startedAt: first,
    recordedAt: failed,
    ...retried,
  })
  emit('tables', { ...record, job: 'J1', run: 2, worker: 'B', startedAt: second, recordedAt: done })
  emit('tables', {
    ...record,
    job: 'J2',
    run: 1,
    worker: 'A',
    startedAt: lost,
    recordedAt: taken,
    ...gone,
  })
  emit('tables', { ...record, job: 'J2', run: 2, worker: 'B', startedAt: again, recordedAt: ended })
  emit('tables', { what: 'stored', job: 'J1', enqueue: 0, places: ['finished'] })
  emit('tables', { what: 'stored', job: 'J2', enqueue: 1, places: ['finished'] })
  emit('tables', { what: 'stored', job: 'J3', enqueue: 2, places: ['ready'] })
  emit('tables', { what: 'effect', job: 'J1', run: 2, worker: 'B' })
  emit('tables', { what: 'effect', job: 'J2', run: 2, worker: 'B' })
}

function addSchedule({ emit }: HistoryBuilder): void {
  for (const boundary of [60_000, 120_000, 180_000]) {
    emit('harness', { what: 'due', schedule: 'hourly', boundary })
    emit('tables', { what: 'fired', schedule: 'hourly', boundary })
  }
}

function addStream({ emit }: HistoryBuilder): void {
  const stream = 'orders'
  emit('harness', { what: 'follows', consumer: 'totals', stream, isOnce: true })
  emit('harness', { what: 'follows', consumer: 'mailer', stream, isOnce: false })
  for (const [index, event] of ['E1', 'E2', 'E3', 'E4'].entries()) {
    const offset = index + 1
    emit('P', { what: 'published', stream, event })
    emit('tables', { what: 'sequenced', stream, event, offset })
    emit('C1', { what: 'saw', consumer: 'totals', stream, event, offset })
    emit('C2', { what: 'saw', consumer: 'mailer', stream, event, offset })
  }
  // Killed before it acknowledged: it gets the last event again.
  emit('C3', { what: 'saw', consumer: 'mailer', stream, event: 'E4', offset: 4 })
}

function addLock({ emit, advance }: HistoryBuilder): void {
  const lock = 'storm'
  const from = advance(100)
  emit('A', { what: 'took', lock, token: 1, from, until: from + 400 })
  advance(200)
  emit('A', { what: 'extended', lock, token: 1, until: from + 600 })
  emit('A', { what: 'let-go', lock, token: 1 })
  const next = advance(10)
  emit('B', { what: 'took', lock, token: 2, from: next, until: next + 400 })
  // B stalls; its term ends.
  const last = advance(400)
  emit('A', { what: 'took', lock, token: 3, from: last, until: last + 400 })
}
