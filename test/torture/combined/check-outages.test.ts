import { expect, test } from 'vitest'
import { ended, runOf, violatedRules } from './example-histories.ts'
import type { Example } from './example-histories.ts'
import { LEASE_MS } from './kinds.ts'
import type { FactData } from './log.ts'
import type { Member } from './members.ts'

const a = runOf('a', 1, 1)
const refused = { journal: [{ outcome: 'retried', run: 1, at: 0, error: 'ECONNREFUSED' } as const] }
const sent = { what: 'probe-sent', job: 'p' } as const
const probed = { what: 'probe-started', job: 'p', number: 1 } as const

test.each<[string, Example]>([
  ['a lost lease', { facts: [a.start], jobs: [ended('stale-recovered')] }],
  ['a failed transaction', { facts: [a.start, a.did({ what: 'tx-requested' })], jobs: [refused] }],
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

const refusedAt = (loses: Member['loses'], at: number) =>
  violatedRules({ loses, facts: [{ ...a.start, at }], jobs: [refused] })

test('an outage explains only the failures of runs that it interrupted', () => {
  expect(refusedAt('everything', 100)).not.toContain('healthy-runs-succeed')
  expect(refusedAt('everything', 101)).toContain('healthy-runs-succeed')
  expect(refusedAt('effects', 100)).toContain('healthy-runs-succeed')
})

test('a run that waited for the operator can be interrupted when it proceeds', () => {
  const waiting = [a.start, a.did({ what: 'ready' })].map((fact) => ({ ...fact, at: -60_000 }))
  const proceedsAt = (at: number) =>
    violatedRules({
      loses: 'everything',
      facts: [...waiting, { what: 'proceed', at }],
      jobs: [refused],
    })

  expect(proceedsAt(50)).not.toContain('healthy-runs-succeed')
  expect(proceedsAt(-50_000)).toContain('healthy-runs-succeed')
})
