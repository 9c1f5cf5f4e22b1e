import { expect, test } from 'vitest'
import { check, hasHappened, RULES } from './check.ts'
import { DIMENSIONS } from './dimensions.ts'
import { ended, history, runOf, violatedRules } from './example-histories.ts'
import type { Example } from './example-histories.ts'
import { expectedFailureOf } from './expected-failures.ts'
import type { Entry, ObservedJob } from './history.ts'
import { LEASE_MS } from './kinds.ts'
import type { FactData, RunFact } from './log.ts'

const [a, again, b] = [runOf('a', 1, 1), runOf('a', 2, 1), runOf('b', 1, 2)]
const timeout = a.abort('RunTimeoutError')
const healthy = { facts: [a.call, a.start, ...a.work, a.end], jobs: [{}] }
const overlap = [a.start, timeout, b.start, a.end]
const overtaken = [a.call, a.start, b.call, a.did({ what: 'failing', item: 0 }), b.start]
const noOptions = a.did({ what: 'options', hasTimeout: false })
const deployed = { what: 'deployed' } as const
const followUp = { trial: 'trial', job: 'a', revision: 1, label: 'attempt' }
const invalid = { what: 'enqueued-invalid', job: 'x', key: 'subject', since: 0 } as const
const down = (run: typeof a, last: string) =>
  run.did({ what: 'provider-down', item: 0, errors: ['ProviderError', last] })
const outage = (entry: Partial<Entry>): Example => ({
  facts: [
    a.start,
    a.did({ what: 'options', failures: 0, hasTimeout: false }),
    down(a, 'RateLimited'),
  ],
  jobs: [
    {
      journal: [
        { outcome: 'retried', run: 1, at: 0, failures: 0, error: 'ProviderError: lost', ...entry },
      ],
    },
  ],
})
const refusing = [a.start, a.did({ what: 'refusing' })]
const mistake = (entry: Partial<Entry>): Partial<ObservedJob> => ({
  journal: [{ outcome: 'retried', run: 1, at: 0, error: 'it is a timestamp', ...entry }],
})
const childEnding = (index: number) => ({ what: 'child-ending', parent: 'a', index }) as const
const gathered = (...values: readonly string[]): Example => ({
  features: 'workflow=gathered-children',
  facts: [a.start, childEnding(1), childEnding(0), a.did({ what: 'gathered', values })],
})

const VIOLATIONS: Record<string, Example> = {
  'every-job-ends': { jobs: [{ state: 'pending' }] },
  'at-least-once': { facts: [a.call] },
  'only-if-committed': { facts: [{ ...a.call, what: 'rolled-back' }, a.start] },
  'at-most-once': { features: 'retry=at-most-once', facts: [a.start, again.start] },
  retries: { jobs: [{ state: 'dead', ...ended('dead') }] },
  'healthy-runs-succeed': { ...healthy, jobs: [ended('retried')] },
  'deploy-is-no-failure': {
    facts: [a.start, a.exposed, a.abort('ShutdownError')],
    jobs: [ended('retried')],
  },
  '429-is-no-failure': {
    facts: [a.start, a.did({ what: 'limited', item: 0 })],
    jobs: [ended('retried')],
  },
  'outage-is-no-failure': outage({ failures: 1 }),
  'outage-holds': {
    features: 'event=long-outage',
    facts: [a.start, down(a, 'RateLimited'), { what: 'event-over' }],
  },
  'child-inherits-group': {
    features: 'childGroup=inherited,quota=counts-jobs,limit=group-1,workflow=child',
    facts: [{ what: 'child-started', group: null }],
  },
  'child-has-no-key': { facts: [{ what: 'child-started', group: null, isMistake: true }] },
  'gather-is-complete': gathered('page 1', 'page 0'),
  'cancel-is-final': { facts: [a.start, a.abort('CancelledError'), again.start] },
  'budget-wait-is-free': {
    features: 'connections=4,transaction=worker',
    facts: [
      b.start,
      b.did({ what: 'tx-began' }),
      a.start,
      a.did({ what: 'tx-requested' }),
      timeout,
      b.did({ what: 'tx-ending' }),
    ],
    jobs: [{ id: 'b' }],
  },
  'batch-isolates': { facts: [a.inBatch, b.inBatch, b.exposed], jobs: [{ state: 'dead' }] },
  'batch-waits': { features: 'handler=batch,limit=rate', facts: [a.call, a.inBatch] },
  'exactly-once': { features: 'transaction=worker', jobs: [{ run: 2, effects: [1, 2] }] },
  'steps-once': {
    facts: [a.start, a.did({ what: 'step-recorded', item: 0 }), again.start, ...again.work],
  },
  'signal-is-read': {
    facts: [
      a.start,
      a.did({ what: 'ending', notes: [] }),
      { what: 'signalled', job: 'a', note: 1, applied: 1 },
    ],
    jobs: [{}],
  },
  'carry-resumes': { facts: [a.start, a.did({ what: 'checkpointed', item: 2 }), again.start] },
  'carry-skips-nothing': { ...healthy, features: 'followUps=per-item' },
  'follow-ups-once': { ...healthy, jobs: [{ followUps: [followUp, followUp] }] },
  'hook-per-ending': {
    features: 'hook=set',
    jobs: [{ state: 'cancelled', successor: 'b', hooks: 1 }],
  },
  'bulk-retry-skips-handled': {
    facts: [
      a.start,
      a.did({ what: 'caught' }),
      a.did({ what: 'step-recorded', item: 2 }),
      { what: 'children-retried', skipped: 0 },
    ],
    jobs: [{}],
    children: [{ state: 'dead', ...ended('redriven') }],
  },
  'erasure-is-complete': { facts: [{ what: 'erased', left: 1 }] },
  'newest-input-wins': { features: 'dedup=replace', facts: [...overtaken, again.start] },
  'no-input-lost': {
    features: 'dedup=merge',
    facts: [{ ...a.call, revision: 2, outcome: 'merged' }, ...healthy.facts],
    jobs: [{}],
  },
  'live-keeps-input': {
    features: 'dedup=live,workflow=steps',
    facts: [a.start, ...a.work, { ...again.start, revisions: [2] }],
  },
  'no-input-copied': { facts: [a.call, b.call, { ...again.start, revisions: [2] }] },
  'input-id-follows-input': {
    facts: [
      { ...a.start, inputId: 'a' },
      { ...again.start, revisions: [2], inputId: 'a' },
    ],
  },
  'backoff-is-kept': {
    features: 'dedup=merge,keepBackoff=set',
    jobs: [
      {
        journal: [
          { outcome: 'retried', at: 0 },
          { outcome: 'completed', at: 9, claimedAt: 5 },
        ],
      },
    ],
  },
  'duplicates-merge': { features: 'dedup=record', facts: [a.call, b.call] },
  'outbox-order': { features: 'handler=outbox', facts: [...overtaken, again.start] },
  'invalid-input-waits': { facts: [invalid], jobs: [{ id: 'x', state: 'dead' }] },
  'refused-job-waits': {
    facts: [...refusing, again.start, { what: 'continuing' }],
    jobs: [mistake({ isRefusal: true })],
  },
  'refusal-is-no-failure': { facts: refusing, jobs: [mistake({})] },
  'one-lease': { facts: [a.start, again.start, a.end] },
  'one-run-per-key': { features: 'dedup=keep', facts: overlap },
  'live-is-exclusive': {
    features: 'dedup=rerun',
    facts: [a.start, a.end, b.start, b.end, again.start],
  },
  'outbox-one-at-a-time': { features: 'handler=outbox', facts: overlap },
  'limits-hold': { features: 'limit=group-1', facts: overlap },
  'one-lock-holder': {
    facts: [
      a.start,
      b.start,
      a.did({ what: 'locked', token: 1 }),
      b.did({ what: 'locked', token: 2 }),
      a.did({ what: 'unlocking', token: 1 }),
    ],
  },
  'no-lock-after-end': { facts: [a.start, timeout, a.did({ what: 'locked', token: 1 })] },
  'declaration-applies': {
    features: 'origin=sql,timeout=set',
    facts: [a.call, a.start, noOptions],
  },
  'old-jobs-are-updated': {
    features: 'change=adds-queue,limit=group-1',
    facts: [a.call, deployed, a.start, noOptions],
  },
  'merged-cost-is-paid': {
    features: 'dedup=merge,limit=cost',
    facts: [a.call, { ...a.start, revisions: [1, 2] }, { ...b.call, since: 2 }, b.start],
  },
  'output-once': {
    facts: [
      ...healthy.facts,
      { what: 'read', job: 'a', state: 'completed', chunks: [{ text: '<0' }, { text: '<0' }] },
    ],
    jobs: [{}],
  },
  'patch-is-stable': {
    facts: [
      a.start,
      a.did({ what: 'patched', value: true }),
      again.start,
      again.did({ what: 'patched', value: false }),
    ],
    jobs: [{}],
  },
  'step-at-most-once': {
    features: 'workflow=steps,steps=at-most-once',
    facts: [a.start, ...a.work, again.start, ...again.work],
  },
  'jobs-keep-slots': {
    features: 'limit=queue-1,quota=counts-jobs',
    facts: [a.start, b.start, again.start],
    jobs: [{}],
  },
  'one-job-per-fire': { facts: [{ what: 'fired', startAt: 1_000, times: [1_000, 2_000, 2_000] }] },
  'ends-once': {
    facts: [{ what: 'schedule-ended', maxJobs: 1, endAt: null, times: [1_000, 2_000] }],
  },
  'starts-once': { facts: [{ what: 'fired', startAt: 2_000, times: [1_000, 2_000] }] },
  'stream-order': { facts: [{ what: 'consumed', published: 2, events: [2, 1] }] },
  'outlives-producer': { facts: [{ what: 'producer-lost', signal: 'SIGKILL', hasStarted: false }] },
  'bounded-locks': { facts: [{ what: 'imported', locks: 3_000 }] },
  'bounded-repeats': { facts: [{ what: 'unrecorded', jobs: 16, concurrency: 3 }] },
}

test('a job that runs once and completes violates no rule', () => {
  expect(violatedRules(healthy)).toEqual([])
})

test.each(Object.keys(RULES))('the rule %s reports a history that violates it', (rule) => {
  expect(violatedRules(VIOLATIONS[rule] ?? {})).toContain(rule)
})

test('an outage is recorded with its cause, and repeats no at-most-once request', () => {
  const rule = 'outage-is-no-failure'
  const facts = [a.start, down(a, 'ProviderError'), again.start, down(again, 'ProviderError')]
  expect(violatedRules(outage({}))).not.toContain(rule)
  expect(violatedRules(outage({ error: 'RateLimited: an outage' }))).toContain(rule)
  expect(violatedRules({ features: 'retry=one-failure', facts })).toContain(rule)
})

test.each([
  { failures: 0, entry: {}, isRight: true },
  { failures: 0, entry: { isRefusal: true }, isRight: false },
  { failures: 3, entry: { isRefusal: true }, isRight: true },
  { failures: 3, entry: { isRefusal: true, failures: 4 }, isRight: false },
  { failures: 3, entry: { outcome: 'dead' }, isRight: false },
] as const)('a batch refuses a good job only on its last attempt: %j', (row) => {
  const options = { failures: row.failures, failureLimit: 4, hasTimeout: false }
  const rules = violatedRules({
    features: 'refusal=client,handler=batch',
    facts: [a.inBatch, a.did({ what: 'options', ...options }), b.inBatch],
    jobs: [mistake(row.entry)],
  })
  expect(rules.includes('refusal-is-no-failure')).toBe(!row.isRight)
})

test('gather yields each result once, and throws only after all children have ended', () => {
  const rule = 'gather-is-complete'
  const facts = [a.start, childEnding(1), a.did({ what: 'caught' }), childEnding(0)]
  expect(violatedRules(gathered('page 0', 'page 1'))).not.toContain(rule)
  expect(violatedRules(gathered('page 0', 'page 1', 'page 1'))).toContain(rule)
  expect(violatedRules({ features: 'workflow=caught-children', facts })).toContain(rule)
})

test('a run may overlap one that lost its lease, or that timed out a lease ago', () => {
  const features = 'limit=group-1'
  const lost = { features, facts: overlap, jobs: [ended('stale-recovered')] }
  const late = { features, facts: [a.start, timeout, { ...b.start, at: LEASE_MS }, a.end] }
  expect([lost, late].flatMap(violatedRules)).not.toContain('limits-hold')
})

test('a run before a deploy need not have the options that the deploy adds', () => {
  const facts = [a.call, a.start, noOptions, ...a.work, a.end, deployed]
  expect(violatedRules({ ...healthy, features: 'change=adds-options,timeout=set', facts })).toEqual(
    [],
  )
})

test('an older input may run again after a retry by id, but not after a retry by filter', () => {
  const facts = [...overtaken, { what: 'retrying', job: 'a' } as const, again.start]
  const after = (event: string) =>
    violatedRules({ features: `event=${event},dedup=replace`, facts, jobs: [ended('redriven')] })
  expect(after('retry')).not.toContain('newest-input-wins')
  expect(after('bulk-retry')).toContain('newest-input-wins')
})

test('a job repeats a follow-up only if a merge has started it over', () => {
  const call = { what: 'followed-up', label: followUp.label } as const
  const paused = [a.start, a.did(call), a.did({ what: 'pausing', item: 1 })]
  const facts = [...paused, again.start, again.did(call), runOf('a', 3, 1).start]
  const rulesWith = (...between: readonly Entry[]) => {
    const journal: readonly Entry[] = [
      { outcome: 'paused', run: 1, at: 0 },
      ...between,
      { outcome: 'released', run: 2, at: 0 },
      { outcome: 'completed', run: 3, at: 0 },
    ]
    return violatedRules({ facts, jobs: [{ run: 3, journal, followUps: [followUp, followUp] }] })
  }
  expect(rulesWith()).toContain('follow-ups-once')
  expect(rulesWith({ outcome: 'merged', at: 0 })).not.toContain('follow-ups-once')
})

test('a trial that nothing happened to covers no event', () => {
  const calm = history({ ...healthy, facts: [...healthy.facts, a.exposed] })
  const covered = DIMENSIONS.event.filter((event) =>
    hasHappened({ ...calm, trial: { ...calm.trial, event } }),
  )
  expect(covered).toEqual(['none'])
})

const rulesOfChild = (item: number, child: Partial<ObservedJob>) =>
  violatedRules({
    features: 'event=retry-from,carry=checkpoint,workflow=counted-children',
    facts: [
      a.start,
      { what: 'retrying', job: 'a' },
      { ...a.start, run: 2, item },
      { what: 'children-retried', skipped: 1 },
    ],
    jobs: [ended('redriven')],
    children: [{ state: 'dead', ...child }],
  })

test('a counted child is retried, unless a retry from a step has discarded its call', () => {
  const rule = 'bulk-retry-skips-handled'

  expect(rulesOfChild(2, ended('dead'))).toContain(rule)
  expect(rulesOfChild(3, ended('dead'))).not.toContain(rule)
  expect(rulesOfChild(3, ended('redriven'))).toContain(rule)
})

test('a job must see the rows of the transaction that enqueued it', () => {
  const facts = [...healthy.facts, { what: 'receipt-missing', job: 'a', revision: 1 } as const]
  expect(violatedRules({ ...healthy, facts })).toEqual(['only-if-committed'])
})

const recorded = [a.start, ...a.work, a.did({ what: 'step-recorded', item: 0 })]
const retrying = { what: 'retrying', job: 'a' } as const

test('a restart repeats every step', () => {
  const facts = [...recorded, a.did({ what: 'restarting' }), again.start]
  const jobs = [{ run: 2, ...ended('paused') }]
  expect(violatedRules({ facts, jobs })).toContain('carry-skips-nothing')
  expect(violatedRules({ facts: [...facts, ...again.work], jobs })).not.toContain('steps-once')
})

test('a retry from a step repeats that step, and no earlier one', () => {
  const facts = [...recorded, retrying, again.start]
  const retry = {
    features: 'event=retry-from,workflow=steps',
    jobs: [{ run: 2, ...ended('redriven') }],
  }
  expect(violatedRules({ ...retry, facts })).toContain('carry-skips-nothing')
  expect(violatedRules({ ...retry, facts: [...facts, ...again.work] })).toContain('steps-once')
})

test('after-grace forbids an early abort, and a new step during the shutdown', () => {
  const features = 'event=deploy,abort=after-grace,workflow=steps'
  const stopping = [a.start, a.did({ what: 'stopping', since: 0 })]
  for (const wrong of [[a.abort('ShutdownError')], [a.did({ what: 'survived' }), ...a.work]]) {
    expect(violatedRules({ features, facts: [...stopping, ...wrong] })).toContain(
      'deploy-is-no-failure',
    )
  }
})

test('a debounced workflow starts beside the earlier one only with the scope pending', () => {
  const facts = [a.start, a.end, b.start, b.end, again.start]
  const rulesWith = (scope: string) =>
    violatedRules({ features: `workflow=sleep,dedup=debounce,debounceScope=${scope}`, facts })
  expect(rulesWith('live')).toContain('live-is-exclusive')
  expect(rulesWith('pending')).not.toContain('live-is-exclusive')
})

test('no message overtakes an invalid one', () => {
  const facts = [invalid, a.call, a.start, { what: 'cancelling', job: 'x' } as const]
  expect(violatedRules({ features: 'handler=outbox', facts })).toContain('outbox-order')
})

/** For each violation of the rule, whether it is an expected failure. */
function expectations(rule: string, example: Example): readonly boolean[] {
  const violations = check(history(example)).filter((each) => each.rule === rule)
  return violations.map((each) => expectedFailureOf(history(example), each) !== undefined)
}

test('a second at-most-once effect is a violation, with or without the patch', () => {
  const paid = [a.start, a.did({ what: 'patched', value: true }), ...a.work]
  const repeatedBy = (side: RunFact) =>
    expectations('step-at-most-once', {
      features: 'workflow=steps,steps=lacks-patch',
      facts: [...paid, again.start, again.did(side), ...again.work],
    })
  expect(repeatedBy({ what: 'unpatched' })).toEqual([false])
  expect(repeatedBy({ what: 'patched', value: true })).toEqual([false])
})

test('a rerun must not supersede a workflow, even before its first recorded step', () => {
  const supersededAfter = (facts: readonly FactData[]) =>
    expectations('no-input-lost', {
      features: 'workflow=steps,dedup=rerun',
      facts: [a.call, b.call, ...facts, a.did({ what: 'failing', item: 0 })],
      jobs: [{ state: 'cancelled', successor: 'b' }],
    })
  expect(supersededAfter([a.start, ...a.work])).toEqual([false])
  expect(supersededAfter(recorded)).toEqual([false])
})

test('an invalid job must not hold a slot, whatever the limit counts', () => {
  const facts = [invalid, { what: 'blocked', job: 'a', holds: 'slot' } as const]
  const heldWith = (features: string) =>
    expectations('invalid-input-waits', { features, facts, jobs: [{ id: 'x' }] })
  expect(heldWith('limit=queue-1,quota=counts-jobs')).toEqual([false])
  expect(heldWith('limit=queue-1')).toEqual([false])
})
