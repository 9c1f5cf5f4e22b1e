import { expect, test } from 'vitest'
import { ended, runOf, violatedRules } from './example-histories.ts'
import type { Example } from './example-histories.ts'
import type { Entry } from './history.ts'
import { LEASE_MS } from './kinds.ts'
import type { FactData, RunFact } from './log.ts'
import type { Member } from './members.ts'

const a = runOf('a', 1, 1)
const refused = { journal: [{ outcome: 'retried', run: 1, at: 0, error: 'ECONNREFUSED' } as const] }
const began = a.did({ what: 'tx-began' })
const sent = { what: 'probe-sent', job: 'p' } as const
const probed = { what: 'probe-started', job: 'p', number: 1 } as const

test.each<[string, Example]>([
  ['a lost lease', { facts: [a.start], jobs: [ended('stale-recovered')] }],
  [
    'a failed transaction',
    { facts: [a.start, a.did({ what: 'tx-requested' }), began], jobs: [refused] },
  ],
  ['a failed claim', { facts: [{ what: 'call-failed', call: 'claim', error: 'ECONNREFUSED' }] }],
  ['a late probe', { facts: [sent, { ...probed, at: 2 * LEASE_MS }] }],
  ['a repeated probe', { facts: [sent, probed, { ...probed, number: 2 }] }],
])('%s during an outage needs a stopped server or a slow process', (_, example) => {
  const rule = 'healthy-runs-succeed'
  const facts = [{ what: 'lagged', since: 0 } as const, ...(example.facts ?? [])]
  expect(violatedRules({ ...example, loses: 'nothing' })).toContain(rule)
  expect(violatedRules({ ...example, loses: 'everything' })).not.toContain(rule)
  expect(violatedRules({ ...example, loses: 'nothing', facts })).not.toContain(rule)
})

const rulesOfCancel = (cancel: string, facts: readonly FactData[]) =>
  violatedRules({ loses: 'nothing', features: `event=cancel,cancel=${cancel}`, facts })

test('a forced cancellation explains only the lease that it took', () => {
  const rule = 'healthy-runs-succeed'
  const lost = a.abort('LeaseLostError')
  const cancelling = { what: 'cancelling', job: 'a' } as const
  expect(rulesOfCancel('forced', [a.start, cancelling, lost])).not.toContain(rule)
  expect(rulesOfCancel('forced', [a.start, lost, cancelling])).toContain(rule)
  expect(rulesOfCancel('forced', [a.start, { ...cancelling, job: 'b' }, lost])).toContain(rule)
  expect(rulesOfCancel('cooperative', [a.start, cancelling, lost])).toContain(rule)
})

const options = { what: 'options', failures: 0, hasTimeout: false } as const
const putBack = { journal: refused.journal.map((entry) => ({ ...entry, failures: 0 })) }

const refusedAt = (loses: Member['loses'], at: number) =>
  violatedRules({
    loses,
    facts: [a.start, a.did(options)].map((fact) => ({ ...fact, at })),
    jobs: [putBack],
  })

test('an outage puts back only the jobs whose runs it interrupted', () => {
  expect(refusedAt('everything', 100)).not.toContain('healthy-runs-succeed')
  expect(refusedAt('everything', 101)).toContain('healthy-runs-succeed')
  expect(refusedAt('effects', 100)).toContain('healthy-runs-succeed')
})

test('a run that waited for the operator can be interrupted when it proceeds', () => {
  const waiting = [a.start, a.did(options), a.did({ what: 'ready' })].map((fact) => ({
    ...fact,
    at: -60_000,
  }))
  const proceedsAt = (at: number) =>
    violatedRules({
      loses: 'everything',
      facts: [...waiting, { what: 'proceed', at }],
      jobs: [putBack],
    })

  expect(proceedsAt(50)).not.toContain('healthy-runs-succeed')
  expect(proceedsAt(-50_000)).toContain('healthy-runs-succeed')
})

const requested = { what: 'tx-requested' } as const
const cutOff = [requested, { what: 'tx-began' }] as const
const checkpoint = { what: 'rejected', call: 'checkpoint' } as const
const abort = (error: string): RunFact => ({ what: 'aborted', error })
const dead = { outcome: 'dead', failures: undefined } as const
const lockLost = { error: 'LockLostError: lock "trial" with token 1 is lost' }

/** The features, what the run did, and how its entry differs from that of a first failure. */
type Failure = [name: string, features: string, facts: readonly RunFact[], entry: Partial<Entry>]

function rulesOf(...[, features, facts, entry]: Failure): readonly string[] {
  const error = 'DatabaseError: connect ECONNREFUSED'
  const failed: Entry = { outcome: 'retried', run: 1, at: 0, error, failures: 1, ...entry }
  const run = runOf('a', failed.run ?? 1, 1)
  return violatedRules({
    loses: 'everything',
    features,
    facts: [run.start, ...[options, ...facts].map(run.did)],
    jobs: [{ journal: [failed] }],
  })
}

test.each<Failure>([
  ['an unrecorded step', 'workflow=steps', [], {}],
  ['an unrecorded step of a job with one failure', 'workflow=steps,retry=one-failure', [], dead],
  ['an unrecorded step with a crash to spare', 'workflow=steps,retry=crashes', [], {}],
  ['an unrecorded step without a failure to spare', 'workflow=steps,retry=at-most-once', [], dead],
  ['an unrecorded step whose lease expires later', 'workflow=steps', [abort('LeaseLostError')], {}],
  ['an unrecorded step under a lock', 'workflow=steps,lock=outer', [{ what: 'locking' }], {}],
  [
    'an unrecorded step after a transaction',
    'workflow=steps,transaction=library,hit=first',
    [...cutOff, { what: 'step-recorded', item: 0 }],
    {},
  ],
  ['a checkpoint', 'carry=checkpoint', [checkpoint], {}],
  ['a checkpoint of a job with one failure', 'retry=one-failure', [checkpoint], dead],
  ['a transaction that could not begin', 'transaction=worker', [requested], {}],
  ['a lock that was lost before a transaction', 'transaction=library', [requested], lockLost],
])('%s is no failure in an outage', (...failure) => {
  expect(rulesOf(...failure)).toContain('healthy-runs-succeed')
})

test.each<Failure>([
  ['an error of the handler', 'workflow=steps', [{ what: 'failing', item: 0 }], {}],
  ['a call of withLock', 'lock=outer', [{ what: 'rejected', call: 'withLock' }], lockLost],
  ["the application's pool", 'transaction=library', [requested], {}],
  ['a transaction that was cut off', 'transaction=worker', cutOff, {}],
  ['a step whose transaction was cut off', 'transaction=worker,workflow=steps', cutOff, {}],
  ['a timeout', 'workflow=steps,timeout=set', [abort('RunTimeoutError')], {}],
  [
    'a timeout after the lease',
    'timeout=set',
    [abort('LeaseLostError')],
    { error: 'RunTimeoutError: its timeout' },
  ],
  ['a checkpoint of a job that cannot repeat', 'retry=at-most-once', [checkpoint], dead],
  ['an unrecorded step at the last crash', 'workflow=steps,retry=crashes', [], { run: 2 }],
  ['a checkpoint that puts its job back', 'retry=one-failure', [checkpoint], { failures: 0 }],
  ['a lost run', 'workflow=steps', [], { outcome: 'stale-recovered' }],
])('%s may end a run in an outage', (...failure) => {
  expect(rulesOf(...failure)).not.toContain('healthy-runs-succeed')
})

function rulesOfLock(retry: string, [before, after]: readonly [boolean, boolean]) {
  const facts = [
    a.start,
    a.did({ what: 'tx-requested', hasLock: before }),
    a.did({ what: 'tx-began', hasLock: after }),
  ]
  return violatedRules({ features: `lock=outer,transaction=worker,retry=${retry}`, facts })
}

test('a transaction begins after the loss of its lock only if its job cannot repeat', () => {
  expect(rulesOfLock('failures', [true, false])).toContain('one-lock-holder')
  expect(rulesOfLock('one-failure', [true, false])).toContain('one-lock-holder')
  expect(rulesOfLock('at-most-once', [true, false])).not.toContain('one-lock-holder')
  expect(rulesOfLock('failures', [true, true])).not.toContain('one-lock-holder')
  // The handler can see such a loss before it asks.
  expect(rulesOfLock('failures', [false, false])).not.toContain('one-lock-holder')
})

test('a result that follows an expired lease must not complete a job that can run again', () => {
  const start = [a.start, a.did({ ...options, failureLimit: 5 })]
  const [lost, returned] = [a.abort('LeaseLostError'), a.did({ what: 'returned' })]
  const rulesOf = (...facts: FactData[]) =>
    violatedRules({
      loses: 'everything',
      facts: [...start, ...facts],
      jobs: [{ state: 'completed' }],
    })
  expect(rulesOf(lost, returned)).toContain('at-least-once')
  expect(rulesOf(returned, lost)).not.toContain('at-least-once')
})

function rulesOfUnreadSignal(carry: string, outcome: Entry['outcome']) {
  const again = runOf('a', 2, 1)
  const ending = { what: 'ending', notes: [] } as const
  const signalled = { what: 'signalled', job: 'a', note: 1, applied: 1 } as const
  return violatedRules({
    features: `ending=receive,workflow=steps,carry=${carry}`,
    facts: [a.start, a.did(ending), again.start, signalled, again.did(ending)],
    jobs: [{ run: 2, ...ended(outcome) }],
  })
}

test('a signal may stay unread only if a run with a carry was lost after its empty receive', () => {
  expect(rulesOfUnreadSignal('position', 'released')).not.toContain('signal-is-read')
  expect(rulesOfUnreadSignal('position', 'paused')).toContain('signal-is-read')
  expect(rulesOfUnreadSignal('none', 'released')).toContain('signal-is-read')
})
