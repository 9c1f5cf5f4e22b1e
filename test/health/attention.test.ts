import { expect, test } from 'vitest'
import { attention } from '../../src/health/attention/attention.ts'
import type { Facts } from '../../src/health/attention/facts.ts'
import { due, facts, HOUR, lost, MINUTE, NOW, runs, SECOND, worker } from './facts.ts'

const QUIET = { recent_runs: 0, recent_failed: 0 }

const findingsOf = (input: Facts, targets: Readonly<Record<string, number>> = {}) =>
  attention(input, (queue) => targets[queue] ?? 5 * MINUTE).map(({ code, subject }) =>
    subject === null ? code : `${code} ${subject}`,
  )

const busy = (jobs: number, kind = 'letter') => [
  { worker: 'app-1', queue: 'mail', kind, jobs, job_id: kind, last_started_at: NOW - 2 * MINUTE },
]

test.each<readonly [what: string, facts: Facts, expected: readonly string[]]>([
  ['nothing is due', facts({}), []],
  ['a worker claims it', facts({ due: [due('mail', 'letter', SECOND)] }), []],
  ['no worker', facts({ due: [due('mail', 'letter', 0)], workers: [] }), ['no-worker mail']],
  ['another queue', facts({ due: [due('post', 'letter', 0)] }), ['no-worker post']],
  ['another kind', facts({ due: [due('mail', 'parcel', 0)] }), ['no-worker mail']],
  [
    'two kinds of a queue are one finding',
    facts({ due: [due('mail', 'parcel', 0), due('mail', 'card', HOUR)] }),
    ['no-worker mail'],
  ],
  [
    'the worker is dead',
    facts({ due: [due('mail', 'letter', 0)], workers: [worker({ seen_at: NOW - HOUR })] }),
    ['no-worker mail'],
  ],
  [
    'a pattern that matches',
    facts({ due: [due('mail', 'letter', 0)], workers: [worker({ queues: '{"m*":null}' })] }),
    [],
  ],
  [
    'a star that is not a wildcard',
    facts({ due: [due('mail', 'letter', 0)], workers: [worker({ queues: '{"m[*]":null}' })] }),
    ['no-worker mail'],
  ],
  [
    'a paused queue needs no worker',
    facts({
      due: [due('mail', 'letter', HOUR)],
      workers: [],
      pausedSince: new Map([['mail', NOW - MINUTE]]),
    }),
    [],
  ],
  [
    'a program that calls mill.claim runs such a job',
    facts({ due: [due('mail', 'letter', 0)], workers: [], running: busy(1) }),
    [],
  ],
  [
    'such a program completed a job in the last minute',
    facts({
      due: [due('mail', 'letter', 0)],
      workers: [],
      completed: [{ queue: 'mail', kind: 'letter' }],
    }),
    [],
  ],
  ['it waits up to the target', facts({ due: [due('mail', 'letter', 5 * MINUTE)] }), []],
  [
    'it waits longer than the target',
    facts({ due: [due('mail', 'letter', 5 * MINUTE + 1)] }),
    ['waits-too-long mail'],
  ],
  ['10 runs, which all failed', facts({ runs: [runs('letter', 10, 10)] }), []],
  ['11 of 21 runs failed', facts({ runs: [runs('letter', 21, 11)] }), ['runs-fail letter']],
  ['49 failed runs, half of all', facts({ runs: [runs('letter', 98, 49)] }), []],
  [
    '50 failed runs, 5 % of all',
    facts({ runs: [runs('letter', 1_000, 50)] }),
    ['runs-fail letter'],
  ],
  ['50 failed runs, less than 5 %', facts({ runs: [runs('letter', 1_001, 50)] }), []],
  [
    'a new failure in a busy kind',
    facts({ runs: [runs('letter', 60_000, 200, { recent_runs: 4_000 })] }),
    ['runs-fail letter'],
  ],
  [
    'recent runs succeed',
    facts({ runs: [runs('letter', 900, 800, { recent_runs: 21, recent_failed: 1 })] }),
    [],
  ],
  ['no recent run, and none to retry', facts({ runs: [runs('letter', 60, 60, QUIET)] }), []],
  [
    'no recent run, since all jobs are in their backoff',
    facts({ runs: [runs('letter', 60, 60, QUIET)], retrying: new Map([['letter', 60]]) }),
    ['runs-fail letter'],
  ],
  [
    'the last run succeeded, and other jobs are in their backoff',
    facts({
      runs: [runs('letter', 61, 60, { ...QUIET, has_recovered: true })],
      retrying: new Map([['letter', 59]]),
    }),
    [],
  ],
  [
    'lost runs are not reported as failures too',
    facts({ runs: [runs('letter', 60, 60, { lost: 60, recent_lost: 60 })], lostRuns: lost(60) }),
    ['runs-lost'],
  ],
  [
    'a queue on hold needs no worker',
    facts({ due: [due('mail', 'letter', HOUR)], workers: [], held: new Set(['mail']) }),
    [],
  ],
  [
    'full workers are not reported beside the long wait',
    facts({ due: [due('mail', 'letter', HOUR)], running: busy(10) }),
    ['waits-too-long mail'],
  ],
  [
    'a late schedule',
    facts({
      lateSchedules: [{ schedule: 'night', kind: 'k', needs_kind: false, next_fire_at: 0 }],
    }),
    ['schedule-late night'],
  ],
  [
    'two halted keys of one outbox',
    facts({
      haltedKeys: ['a', 'b'].map((key) => ({
        outbox: 'hooks',
        key,
        id: key,
        dead_since: NOW - HOUR,
        waiting: 2,
      })),
    }),
    ['keys-halted hooks'],
  ],
  [
    'all slots are busy, for less than a minute',
    facts({ due: [due('mail', 'letter', MINUTE)], running: busy(10) }),
    [],
  ],
  [
    'all slots are busy',
    facts({ due: [due('mail', 'letter', MINUTE + 1)], running: busy(10) }),
    ['workers-full mail'],
  ],
  ['one slot is free', facts({ due: [due('mail', 'letter', MINUTE + 1)], running: busy(9) }), []],
  [
    'the limit of the queue is reached',
    facts({
      due: [due('mail', 'letter', MINUTE + 1)],
      running: busy(2, 'parcel'),
      workers: [worker({ queues: '{"mail":2}' })],
    }),
    ['workers-full mail'],
  ],
  [
    'the limit of another kind is reached',
    facts({
      due: [due('mail', 'letter', MINUTE + 1)],
      running: busy(2, 'parcel'),
      workers: [worker({ kinds: '{"letter":null,"parcel":2}' })],
    }),
    [],
  ],
  [
    'a second worker has capacity',
    facts({
      due: [due('mail', 'letter', MINUTE + 1)],
      running: busy(10),
      workers: [worker(), worker({ worker: 'app-2' })],
    }),
    [],
  ],
  [
    'a pause of an hour',
    facts({
      due: [due('mail', 'letter', HOUR)],
      pausedSince: new Map([['mail', NOW - HOUR - 1]]),
    }),
    ['pause-forgotten mail'],
  ],
  ['a pause without jobs', facts({ pausedSince: new Map([['mail', NOW - 2 * HOUR]]) }), []],
  [
    'a consumer that stopped',
    facts({
      laggingConsumers: [
        {
          has_reader: false,
          stream: 'orders',
          consumer: 'c',
          lag: 10_001,
          has_more: false,
          saved: 0,
          unread_since: 0,
        },
      ],
    }),
    ['consumer-stopped orders'],
  ],
  ['5 lost runs', facts({ lostRuns: lost(5) }), []],
  ['6 lost runs', facts({ lostRuns: lost(6) }), ['runs-lost']],
])('attention: %s', (_what, input, expected) => {
  expect(findingsOf(input)).toEqual(expected)
})

test('a queue can have its own target', () => {
  const input = facts({ due: [due('mail', 'letter', 2 * MINUTE)] })
  expect(findingsOf(input, { mail: MINUTE })).toEqual(['waits-too-long mail'])
  expect(findingsOf(input, { post: MINUTE })).toEqual([])
})

test('findings have the order of the rules, and within a rule the oldest come first', () => {
  const input = facts({
    due: [due('a', 'x', MINUTE), due('b', 'x', HOUR), due('mail', 'letter', HOUR)],
    lostRuns: lost(6),
  })
  expect(findingsOf(input)).toEqual([
    'no-worker b',
    'no-worker a',
    'waits-too-long mail',
    'runs-lost',
  ])
})

test('a finding says in numbers what is wrong, and names the command that helps', () => {
  const input = facts({
    due: [due('re ports', 'build-report', 2 * HOUR + 14 * MINUTE, { due: 10_001, has_more: true })],
    runs: [runs('charge-card', 33_800, 2_704)],
  })
  expect(attention(input, () => HOUR)).toEqual([
    {
      code: 'no-worker',
      rule: 'no-worker',
      kind: 'build-report',
      level: 'error',
      subject: 're ports',
      message:
        '10,000+ jobs are due, the oldest for 2 h 14 min. No live worker claims build-report from this queue; none was seen within a day.',
      cure: expect.stringContaining("millrace work <module> --queue 're ports'"),
      since: new Date(NOW - 2 * HOUR - 14 * MINUTE),
    },
    expect.objectContaining({
      message: '2,704 runs failed in the last hour, 8 % of all 33,800, the last 2 min ago.',
      cure: expect.stringContaining('millrace jobs failures --kind charge-card'),
    }),
  ])
})

const usual = (ms: number) =>
  new Map([
    ['hook', ms],
    ['sync', 100],
  ])

const only = (input: Facts) => {
  const findings = attention(input, () => undefined).filter(({ isEffect }) => !isEffect)
  expect(findings).toHaveLength(1)
  return findings[0]
}

test.each([2 * MINUTE, HOUR])(
  'after %i ms of waiting, runs that hang in all slots are named as the cause',
  (waited) => {
    const running = [...busy(3, 'sync'), ...busy(7, 'hook')]
    const full = { due: [due('mail', 'letter', waited, { due: 5_000 })], running }

    const stalled = only(facts({ ...full, usualRunMs: usual(2 * SECOND) }))
    expect(stalled).toMatchObject({ level: 'error', job: 'hook', worker: 'app-1' })
    expect(stalled?.message).toContain(
      'busy with hook and sync. No run has ended there for 2 min, although runs of hook and sync usually end within 2 s.',
    )
    expect(stalled?.cure).not.toMatch(/cancel|more workers/)

    const slow = only(facts({ ...full, usualRunMs: usual(MINUTE) }))
    expect(slow?.message).toMatch(/busy with hook and sync\.$/)
    expect(slow?.cure).not.toContain('cancel')
  },
)

test('short runs that keep ending do not count as hanging', () => {
  const running = [
    ...busy(9),
    ...busy(1, 'card').map((each) => ({ ...each, last_started_at: NOW })),
  ]
  const input = facts({
    due: [due('mail', 'letter', 2 * MINUTE)],
    running,
    usualRunMs: new Map([['letter', 100]]),
  })
  expect(only(input)?.level).toBe('warning')
})

const backlog = (jobs: number) =>
  only(facts({ due: [due('mail', 'letter', 72 * SECOND, { due: jobs })], running: busy(10) }))

test('only a large backlog of the kind that holds the slots may be a mistake', () => {
  expect(backlog(4_000)).toMatchObject({
    message:
      '4,000 jobs are due (letter), the oldest for 1 min 12 s. All 10 slots of its 1 worker are busy with letter.',
    cure: expect.stringContaining('jobs cancel --waiting due --queue mail --kind letter'),
  })
  expect(backlog(4_000)?.cure).toContain('cancel them (4,000 jobs are due')
  expect(backlog(40)?.cure).not.toContain('cancel')
})

test('without any live worker the finding says so, stands alone, and offers no cancel', () => {
  const finding = only(
    facts({
      due: [due('mail', 'letter', 3 * MINUTE)],
      workers: [worker({ seen_at: NOW - 3 * MINUTE })],
      lateSchedules: [{ schedule: 'night', kind: 'k', needs_kind: false, next_fire_at: 0 }],
      lostRuns: lost(16),
      expiredLeases: { leases: 16, since: NOW - 2 * MINUTE },
    }),
  )
  expect(finding?.message).toBe(
    'no worker is alive, and 3 jobs are due, the oldest for 3 min. Of the workers for letter, the last was seen 3 min ago.',
  )
  expect(finding?.cure).not.toContain('cancel')
})
