import { expect, test } from 'vitest'
import { checkLimits } from './check.ts'
import type { Execution, History, Lease } from './history.ts'

const QUEUE = { queue: 'sync', group: null }
const ACME = { queue: 'sync', group: 'acme' }
const ALWAYS = { from: -2, to: -1 }

function lease(job: string, from: number, more: Partial<Lease> = {}): Lease {
  const times = { dueAt: from, sentAt: from, startedAt: from, from, to: from + 100 }
  return {
    ...ACME,
    ...times,
    job,
    run: 1,
    worker: 'w',
    cost: 1,
    isLost: false,
    outcome: 'completed',
    ...more,
  }
}

function execution(job: string, from: number, more: Partial<Execution> = {}): Execution {
  return { job, run: 1, worker: 'w', from, to: from + 50, hasSucceeded: true, ...more }
}

/** The names of the rules that this history violates. */
function violated(history: Partial<History>): string[] {
  const empty = {
    leases: [],
    executions: [],
    concurrencies: [],
    rates: [],
    pauses: [],
    freezes: [],
    jobs: [],
  }
  return checkLimits({ ...empty, noticeMs: 1_000, ...history })
    .filter(({ violations }) => violations.length > 0)
    .map(({ rule }) => rule)
}

const startsAt = (...times: number[]): Lease[] => times.map((time) => lease(`job-${time}`, time))
const costing = (...costs: number[]) =>
  costs.map((cost, index) => lease(`job-${index}`, index, { cost }))

test('a third run violates a concurrency of two, but not after the first has ended', () => {
  const concurrencies = [{ ...QUEUE, ...ALWAYS, value: 2 }]
  expect(violated({ concurrencies, leases: startsAt(0, 10, 99) })).toEqual(['queue concurrency'])
  expect(violated({ concurrencies, leases: startsAt(0, 10, 101) })).toEqual([])
})

test('the concurrency of a group counts only its own runs', () => {
  const concurrencies = [{ ...ACME, ...ALWAYS, value: 1 }]
  expect(violated({ concurrencies, leases: startsAt(0, 10) })).toEqual(['group concurrency'])
  const leases = [lease('other', 0, { group: 'other' }), lease('own', 10)]
  expect(violated({ concurrencies, leases })).toEqual([])
})

test('a lowered limit applies to claims that are sent after the change', () => {
  const concurrencies = [
    { ...QUEUE, ...ALWAYS, value: 5 },
    { ...QUEUE, from: 20, to: 30, value: 1 },
  ]
  const leases = startsAt(0, 10)
  expect(
    violated({ concurrencies, leases: [...leases, lease('early', 40, { sentAt: 25 })] }),
  ).toEqual([])
  expect(violated({ concurrencies, leases: [...leases, lease('late', 40)] })).toEqual([
    'queue concurrency',
  ])
})

test('a rate holds in every period, not only in whole seconds', () => {
  const rates = [{ ...QUEUE, ...ALWAYS, value: { limit: 2, per: 1_000 } }]
  expect(violated({ rates, leases: startsAt(600, 1_100, 1_599) })).toEqual(['queue rate'])
  expect(violated({ rates, leases: startsAt(600, 1_100, 1_600) })).toEqual([])
})

test('the rate of a group allows its burst, and counts costs except that of one job', () => {
  const rates = [{ ...ACME, ...ALWAYS, value: { limit: 3, per: 1_000, burst: 2 } }]
  expect(violated({ rates, leases: costing(1, 1, 1, 50) })).toEqual([])
  expect(violated({ rates, leases: costing(1, 1, 1, 1, 1) })).toEqual(['group rate'])
  expect(violated({ rates, leases: costing(4, 4) })).toEqual(['group rate'])
})

test('no job starts in a hold, unless it has another group or a resume has ended the hold', () => {
  const executions = [execution('limited', 10, { hold: { ...ACME, until: 2_000 } })]
  const limited = lease('limited', 0, { outcome: 'paused' })
  const leases = [limited, lease('next', 500)]
  expect(violated({ executions, leases })).toEqual(['holds'])
  expect(
    violated({ executions, leases: [limited, lease('next', 500, { group: 'other' })] }),
  ).toEqual([])
  expect(
    violated({ executions, leases, pauses: [{ ...ACME, from: 200, to: 400, resumedAt: 410 }] }),
  ).toEqual([])
})

test('no job starts after the first second of a pause, unless its worker was stopped', () => {
  const pauses = [{ ...ACME, from: 0, to: 5_000, resumedAt: 5_010 }]
  expect(violated({ pauses, leases: startsAt(900, 5_001) })).toEqual([])
  expect(violated({ pauses, leases: startsAt(1_100) })).toEqual(['pauses'])
  const freezes = [{ worker: 'w', from: -10, to: 1_000 }]
  expect(violated({ pauses, freezes, leases: startsAt(1_100) })).toEqual([])
})

test('a group starves if others pass its due job for long, unless it is paused', () => {
  const others = Array.from({ length: 200 }, (_, index) =>
    lease(`other-${index}`, index * 60, { group: 'large' }),
  )
  const leases = [...others, lease('waiting', 12_000, { dueAt: 0 })]
  expect(violated({ leases })).toEqual(['starvation'])
  expect(violated({ leases, pauses: [{ ...ACME, from: 0, to: 5_000, resumedAt: 5_010 }] })).toEqual(
    [],
  )
})

test('a group starves if its queue stalls', () => {
  expect(violated({ leases: [lease('waiting', 12_000, { dueAt: 0 })] })).toEqual([])
  expect(violated({ leases: [lease('waiting', 31_000, { dueAt: 0 })] })).toEqual(['starvation'])
})

test('a job is lost or doubled unless a handler finished it and it completed once', () => {
  const ran = { leases: [lease('job', 0)], executions: [execution('job', 10)] }
  const end = { job: 'job', state: 'completed', completions: 1 }
  expect(violated({ ...ran, jobs: [end] })).toEqual([])
  expect(violated({ ...ran, jobs: [{ ...end, state: null }] })).toEqual(['lost jobs'])
  expect(violated({ ...ran, jobs: [{ ...end, completions: 2 }] })).toEqual(['lost jobs'])
  expect(violated({ jobs: [end] })).toEqual(['lost jobs'])
})

test('a job runs twice at once only after its lease was lost', () => {
  const executions = [execution('job', 10, { to: 300 }), execution('job', 210, { run: 2 })]
  const second = lease('job', 200, { run: 2 })
  expect(violated({ executions, leases: [lease('job', 0, { to: 400 }), second] })).toEqual([
    'runs at once',
  ])
  expect(violated({ executions, leases: [lease('job', 0, { isLost: true }), second] })).toEqual([])
})

test('a handler does not outlive its lease', () => {
  const executions = [execution('job', 10, { to: 101 })]
  expect(violated({ executions, leases: [lease('job', 0)] })).toEqual(['runs at once'])
})
