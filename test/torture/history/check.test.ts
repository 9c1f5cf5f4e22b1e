import { describe, expect, test } from 'vitest'
import type { Fact } from './fact.ts'
import { checkHistory } from './check.ts'
import { validHistory } from './valid-history.ts'
import { duplicated, at, changed, moved, without } from './edit-history.ts'

// Each case adds one violation to a valid history. The checker must find it, and nothing else.

test('a valid history has no violations', () => {
  expect(checkHistory(validHistory())).toEqual([])
})

test('it does not matter in which order the logs are read', () => {
  const facts = validHistory()
  expect(checkHistory(facts.toReversed().toSorted((one, other) => one.at - other.at))).toEqual([])
})

describe('an acknowledged job ends exactly once or still waits:', () => {
  test('a job in no table is found', () => {
    expect(checkHistory(without('stored', { job: 'J3' }))).toEqual([
      'job J3 was acknowledged and is in no table',
    ])
  })

  test('a job in two tables is found', () => {
    expect(checkHistory(changed('stored', { job: 'J3' }, { places: ['ready', 'leases'] }))).toEqual(
      ['job J3 is in ready and leases, not in exactly one'],
    )
  })

  test('a job without a state row is found', () => {
    expect(checkHistory(changed('stored', { job: 'J3' }, { places: [] }))).toEqual([
      'job J3 is in no state table, not in exactly one',
    ])
  })

  test('a job that ended and waits as well is found', () => {
    expect(checkHistory(changed('stored', { job: 'J1' }, { places: ['ready'] }))).toEqual([
      'job J1 went retried, completed, and is in ready',
    ])
  })

  test('a finished job without a recorded end is found', () => {
    const facts = changed('recorded', { job: 'J2', run: 2 }, { outcome: 'paused' })
    expect(checkHistory(facts)).toContain('job J2 went stale-recovered, paused, and is in finished')
  })

  test('a job that ended twice is found', () => {
    const facts = changed('recorded', { job: 'J1', run: 1 }, { outcome: 'dead' })
    expect(checkHistory(facts)).toContain('job J1 went dead, completed, and is in finished')
  })

  test('a job that ended while it waited for its next run is not a violation, and has no other end', () => {
    const waited = { at: 0, process: 'tables', what: 'ended-waiting', job: 'J1' } as const
    const paused = changed('recorded', { job: 'J1', run: 2 }, { outcome: 'paused' })
    const history = without(
      'settled',
      { job: 'J1', run: 2 },
      without('effect', { job: 'J1' }, paused),
    )
    expect(checkHistory(history)).toEqual(['job J1 went retried, paused, and is in finished'])
    expect(checkHistory([...history, waited])).toEqual([])
    expect(checkHistory([...validHistory(), waited])).toEqual([
      'job J1 went retried, completed, and is in finished',
    ])
  })

  test('a run that was recorded twice is found', () => {
    const facts = duplicated('recorded', { job: 'J1', run: 2 })
    expect(checkHistory(facts)).toContain(
      'job J1 has records of the runs 1, 2, 2, not of each once',
    )
  })

  test('a run that was not recorded is found', () => {
    const facts = without('recorded', { job: 'J1', run: 1 })
    expect(checkHistory(facts)).toContain('job J1 has records of the runs 2, not of each once')
  })

  test('records of a job that is nowhere are found', () => {
    const facts = without('enqueued', { job: 'J1' }, without('stored', { job: 'J1' }))
    expect(checkHistory(facts)).toEqual(['job J1 has records and is in no table'])
  })

  test('an enqueue that was rolled back and created a job is found', () => {
    const facts = changed('rolled-back', { enqueue: 3 }, { enqueue: 2 })
    expect(checkHistory(facts)).toEqual(['enqueue 2 was rolled back, and there is job J3 of it'])
  })

  test('an enqueue that made two jobs is found', () => {
    const facts = changed('stored', { job: 'J3' }, { enqueue: 0 })
    expect(checkHistory(facts)).toEqual(['enqueue 0 made the jobs J1 and J3'])
  })
})

describe('no two runs of a job are in progress at once:', () => {
  const early = at('started', { job: 'J1', run: 2 })

  test('a run that began while the one before held its lease is found', () => {
    const facts = moved('returned', { job: 'J1', run: 1 }, early + 30)
    expect(checkHistory(facts)).toEqual([
      'run 2 of job J1 began while the run before still held its lease',
    ])
  })

  test('a run that was aborted in time may continue for a while', () => {
    const late = moved('returned', { job: 'J1', run: 1 }, early + 10)
    const aborted: Fact = { at: early - 50, process: 'A', what: 'aborted', job: 'J1', run: 1 }
    expect(checkHistory([...late, aborted])).toEqual([])
  })

  test('a run that began before the end of the one before was recorded is found', () => {
    const facts = changed('recorded', { job: 'J1', run: 1 }, { recordedAt: early + 600 })
    expect(checkHistory(facts)).toEqual([
      'run 2 of job J1 began before the end of the one before was recorded',
    ])
  })

  test('a run taken from a healthy worker that did not abort it is found', () => {
    expect(checkHistory(without('fault', { how: 'kill' }))).toContain(
      'run 1 of job J2 continued, and was not aborted when it lost its lease',
    )
  })

  test('what happened to another worker explains nothing', () => {
    expect(checkHistory(changed('fault', { how: 'kill' }, { target: 'B' }))).toContain(
      'run 1 of job J2 continued, and was not aborted when it lost its lease',
    )
  })

  test('a fault that was over before the run began explains nothing', () => {
    const before = { how: 'freeze', from: 0, to: 10 }
    expect(checkHistory(changed('fault', { how: 'kill' }, before))).toContain(
      'run 1 of job J2 continued, and was not aborted when it lost its lease',
    )
  })

  test('a kill does not excuse a run that was not taken', () => {
    const facts = changed('recorded', { job: 'J2', run: 1 }, { outcome: 'retried' })
    expect(checkHistory(facts)).toContain(
      'run 2 of job J2 began while the run before still held its lease',
    )
  })
})

describe('run numbers grow:', () => {
  test('a run number that started twice is found', () => {
    const facts = duplicated('started', { job: 'J1', run: 2 }, { process: 'A', worker: 'A' })
    expect(checkHistory(facts)).toContain('run 2 of job J1 began twice: in B and in A')
  })

  test('a smaller number after a greater is found', () => {
    const facts = moved('started', { job: 'J1', run: 1 }, at('started', { job: 'J1', run: 2 }) + 5)
    expect(checkHistory(facts)).toContain('run 1 of job J1 began after run 2')
  })

  test('a process that was suspended may start a lost run late', () => {
    const late = at('returned', { job: 'J2', run: 2 }) + 50
    const stopped = { how: 'freeze', to: late - 5 }
    const facts = moved('started', { job: 'J2', run: 1 }, late, changed('fault', {}, stopped))
    expect(checkHistory(facts)).toEqual([])
  })
})

describe('the response to a settlement matches the record:', () => {
  test('a settlement that took effect and is not recorded is found', () => {
    const facts = changed('recorded', { job: 'J1', run: 2 }, { outcome: 'dead' })
    expect(checkHistory(facts)).toContain(
      'run 2 of job J1: B got the response that "completed" applied, and it is not recorded',
    )
  })

  test('a settlement that had no effect and is recorded is found', () => {
    const facts = changed('settled', { job: 'J1', run: 2 }, { applied: false })
    expect(checkHistory(facts)).toEqual([
      'run 2 of job J1: B got the response that "completed" missed, and it is recorded',
    ])
  })

  test('a settlement that had no effect because the run was taken is not a violation', () => {
    const missed = { what: 'settled', job: 'J2', run: 1, worker: 'A' } as const
    const fact: Fact = { at: 1, process: 'A', ...missed, outcome: 'completed', applied: false }
    expect(checkHistory([...validHistory(), fact])).toEqual([])
  })

  test('a run that was settled twice is found', () => {
    const facts = duplicated('settled', { job: 'J1', run: 2 })
    expect(checkHistory(facts)).toEqual(['run 2 of job J1 was settled twice by B'])
  })
})

describe('effects happen exactly once:', () => {
  test('a missing effect is found', () => {
    expect(checkHistory(without('effect', { job: 'J1' }))).toEqual([
      'run 2 of job J1 completed, and its effect is missing',
    ])
  })

  test('an effect that happened twice is found', () => {
    expect(checkHistory(duplicated('effect', { job: 'J1' }))).toEqual([
      'run 2 of job J1 has 2 effects',
    ])
  })

  test('an effect of a run that did not complete is found', () => {
    expect(checkHistory(duplicated('effect', { job: 'J2' }, { run: 1, worker: 'A' }))).toEqual([
      'run 1 of job J2 has an effect, and did not complete',
    ])
  })

  test('an effect of a worker that had lost the run is found', () => {
    expect(checkHistory(changed('effect', { job: 'J2' }, { worker: 'A' }))).toEqual([
      'run 2 of job J2 has an effect of A, recorded is B',
    ])
  })
})

describe('nothing starts before it is due or after it expired:', () => {
  const began = at('started', { job: 'J1', run: 1 })

  test('a first run before the due time of its enqueue is found', () => {
    expect(checkHistory(changed('enqueued', { job: 'J1' }, { dueAt: began + 900 }))).toEqual([
      'run 1 of job J1 started 900 ms before it was due',
    ])
  })

  test('a later run before the due time in the previous record is found', () => {
    const dueAt = at('started', { job: 'J1', run: 2 }) + 900
    expect(checkHistory(changed('recorded', { job: 'J1', run: 1 }, { dueAt }))).toEqual([
      'run 2 of job J1 started 900 ms before it was due',
    ])
  })

  test('a later run may start early only if an enqueue was merged after the previous run', () => {
    const start = at('started', { job: 'J1', run: 2 })
    const facts = changed(
      'recorded',
      { job: 'J1', run: 1 },
      { dueAt: start + 900, recordedAt: start - 1 },
    )
    const merge = { what: 'enqueued', job: 'J1', dueAt: start, expiresAt: null } as const
    const first = facts.find((fact) => fact.what === 'enqueued' && fact.job === 'J1')
    const mergedAt = (time: number) =>
      first?.what === 'enqueued' ? [{ ...first, ...merge, at: time }] : []
    expect(checkHistory([...facts, ...mergedAt(start)])).toEqual([])
    expect(checkHistory([...facts, ...mergedAt(start - 2)])).toHaveLength(1)
  })

  test('a job that was claimed after it expired is found', () => {
    const facts = changed('enqueued', { job: 'J3' }, { expiresAt: 1_000_000 })
    const late = { what: 'started', job: 'J3', run: 1, worker: 'B' } as const
    const details = { ...late, kind: 'other', queue: 'other', isTransactional: false }
    expect(checkHistory([...facts, { at: 1_000_900, process: 'B', ...details }])).toContain(
      'run 1 of job J3 started 900 ms after it expired',
    )
  })

  test('merged jobs are due at the earlier time and expire at the later', () => {
    expect(checkHistory(duplicated('enqueued', { job: 'J1' }, { dueAt: began + 900 }))).toEqual([])
    expect(checkHistory(duplicated('enqueued', { job: 'J1' }, { expiresAt: 0 }))).toEqual([])
  })

  test('differences within the clock tolerance are not a violation', () => {
    expect(checkHistory(changed('enqueued', { job: 'J1' }, { dueAt: began + 200 }))).toEqual([])
    const strict = checkHistory(changed('enqueued', { job: 'J1' }, { dueAt: began + 200 }), {
      skew: 0,
    })
    expect(strict).toHaveLength(1)
  })
})
