import { expect, test } from 'vitest'
import type { ExplainReason } from '../../src/core/contracts/explain-reasons.ts'
import { reasonText } from '../../src/core/format/reason-text.ts'

const SECRET = 'secret'
const AT = new Date(0)
const NOT_DUE = { code: 'not-due', dueAt: AT, because: 'paused' } as const
const VIEWER = { redact: (_text: string, part: string) => `hidden ${part}` }

const suspendedIn = (step: { name: string; signals?: string[] }): ExplainReason => ({
  ...NOT_DUE,
  suspended: { steps: [{ ...step, type: 'signal', until: null }], open: 1, dueAt: null },
})

test.each<readonly [what: string, reason: ExplainReason, shown: string]>([
  ['a paused group', { code: 'queue-paused', queue: 'q', group: SECRET, since: AT }, 'its group'],
  ['a held group', { ...NOT_DUE, limit: { type: 'hold', group: SECRET } }, 'its group'],
  [
    'a full group',
    { code: 'queue-at-cap', running: 1, cap: 1, limit: { type: 'concurrency', group: SECRET } },
    'its group',
  ],
  ['the last error', { ...NOT_DUE, because: 'retrying', error: SECRET }, 'hidden error'],
  [
    "a provider's error",
    { ...NOT_DUE, error: SECRET, limit: { type: 'hold', isOutage: true } },
    'hidden error',
  ],
  [
    'the error of a refused run',
    { code: 'refused', mistake: 'same-id', error: SECRET, isRepeatable: true, command: 'millrace' },
    'waits for corrected code',
  ],
  ['a step', suspendedIn({ name: SECRET }), 'hidden step'],
  ['a signal', suspendedIn({ name: 'inbox', signals: [SECRET] }), 'hidden step'],
])('a reason names %s, except to a viewer of the dashboard', (_what, reason, shown) => {
  expect(reasonText(reason)).toContain(SECRET)
  expect(reasonText(reason, VIEWER)).not.toContain(SECRET)
  expect(reasonText(reason, VIEWER)).toContain(shown)
})

test.each(['key-held', 'key-halted'] as const)('the reason %s does not name the key', (code) => {
  expect(reasonText({ code, dedupKey: SECRET, by: 'other' })).not.toContain(SECRET)
})

test('one job ahead is singular', () => {
  expect(reasonText({ code: 'behind', ahead: { value: 1, exact: true } })).toBe(
    '1 due job comes first',
  )
})
