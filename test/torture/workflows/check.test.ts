import { expect, test } from 'vitest'
import { violationsOf } from './check.ts'
import type { Effect, Evidence, JobRow } from './evidence.ts'
import type { Plan } from './plan.ts'

const plan: Plan = {
  name: '7',
  dies: false,
  parts: [
    { name: '7.0', type: 'step', ms: 0 },
    { name: '7.1', type: 'race', ms: 0 },
    { name: '7.2', type: 'transaction', ms: 0 },
    { name: '7.3', type: 'call', plan: { name: '7.3.0', parts: [], dies: true } },
  ],
}
const result = [null, null, null, 'dead']
const parent: JobRow = { id: 'P', name: '7', state: 'completed', result, detail: null }
const child: JobRow = { id: 'C', name: '7.3.0', state: 'dead', result: null, detail: 'no' }
const first: Effect = { name: '7.0', key: 'P/7.0', seen: '' }
const transaction: Effect = { name: '7.2', key: null, seen: '1,sleep' }
const ofChild: Effect = { name: '7.3.0', key: 'C/7.3.0', seen: '' }
const last: Effect = { name: '7', key: 'P/7', seen: '1,sleep,2' }
const effects = [first, transaction, ofChild, last]
const valid: Evidence = { started: [{ id: 'P', plan }], jobs: [parent, child], effects }

const withLast = (change: Partial<Effect>) => ({
  effects: [first, transaction, ofChild, { ...last, ...change }],
})
const withParent = (change: Partial<JobRow>) => ({ jobs: [{ ...parent, ...change }, child] })

test('a step may be called again with the same key', () => {
  expect(violationsOf({ ...valid, effects: [...effects, last] })).toEqual([])
})

test.each<[string, Partial<Evidence>]>([
  ['effect 7.3.0 is missing', { effects: [first, transaction, last] }],
  ['effect 7.2 is missing', { effects: [first, ofChild, last] }],
  ['effect 7.3.0 has two keys', { effects: [...effects, { ...ofChild, key: 'D/7.3.0' }] }],
  ['two effects have the key P/7.0', withLast({ key: first.key })],
  ['transaction 7.2 was committed again', { effects: [...effects, transaction] }],
  ['effect 8 is in no plan', { effects: [...effects, { name: '8', key: 'Q/8', seen: '' }] }],
  ['two runs of 7 got different outcomes', withLast({ seen: '1,signal,2' })],
  ['two runs of 7 got different outcomes', withLast({ seen: '5,sleep,2' })],
  ['7.3.0 was started 2 times', { jobs: [parent, child, { ...child, id: 'D' }] }],
  ['job P waits forever: call 7.3', withParent({ state: null, detail: 'call 7.3' })],
  ['job C waits forever: go', { jobs: [parent, { ...child, state: null, detail: 'go' }] }],
  ['workflow 7 is lost', { jobs: [child] }],
  ['workflow 7 is dead: busy', withParent({ state: 'dead', detail: 'busy' })],
  ['workflow 7 returned [], not [null,null,null,"dead"]', withParent({ result: [] })],
])('the checker detects a violation: %s', (violation, mutation) => {
  expect(violationsOf({ ...valid, ...mutation })).toEqual([violation])
})
