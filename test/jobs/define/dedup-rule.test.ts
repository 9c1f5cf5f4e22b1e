import { expect, test } from 'vitest'
import { InvalidNameError, InvalidOptionError } from '../../../src/errors.ts'
import { dedupKeyOf, readDedup, ruleOf } from '../../../src/jobs/define/dedup-options.ts'
import type { DedupRule } from '../../../src/jobs/define/dedup-options.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'

const key = (input: unknown): unknown => input

function keyFor(ofKind: DedupRule | null, input: unknown, call: unknown): string | null {
  const rule = ruleOf(ofKind, call)
  return rule === null ? null : dedupKeyOf(rule, input)
}

test.each<readonly [what: string, given: unknown, mode: object]>([
  ['a string', 'k', { type: 'pending', lacksScope: true }],
  ['a function', key, { type: 'pending', lacksScope: true }],
  ['a key alone', { key }, { type: 'pending', lacksScope: true }],
  ['scope pending', { key, scope: 'pending' }, { type: 'pending' }],
  ['scope live', { key, scope: 'live' }, { type: 'live', rerun: false }],
  ['rerun', { key, scope: 'live', rerun: true }, { type: 'live', rerun: true }],
  ['throttle', { key, throttle: '5s' }, { type: 'throttle', windowMs: 5_000 }],
  [
    'debounce',
    { key, debounce: 200 },
    { type: 'debounce', windowMs: 200, atMostMs: null, lacksScope: true },
  ],
  [
    'debounce with a maximum',
    { key, debounce: '1s', atMost: '1m', scope: 'live', rerun: true },
    { type: 'debounce', windowMs: 1_000, atMostMs: 60_000, rerun: true },
  ],
])('%s sets the dedup mode', (_what, value, mode) => {
  expect(readDedup(value).mode).toEqual({ ...mode, acrossGroups: false })
})

test.each<readonly [what: string, given: unknown, option: string]>([
  ['a number', 5, 'dedup'],
  ['no key', { scope: 'live' }, 'dedup.key'],
  ['a key that is a number', { key: 5 }, 'dedup.key'],
  ['an option that does not exist', { key, throtle: '5s' }, 'throtle'],
  ['a scope that does not exist', { key, scope: 'running' }, 'dedup.scope'],
  ['two modes at once', { key, throttle: '5s', debounce: '5s' }, 'dedup'],
  ['a scope beside a throttle', { key, scope: 'live', throttle: '5s' }, 'dedup'],
  ['a debounce with record', { key, scope: 'record', debounce: '5s' }, 'dedup.scope'],
  ['a live debounce without rerun', { key, scope: 'live', debounce: '5s' }, 'dedup.scope'],
  ['rerun without live', { key, rerun: true }, 'dedup.rerun'],
  ['a rerun that is a string', { key, scope: 'live', rerun: 'yes' }, 'dedup.rerun'],
  ['atMost without debounce', { key, atMost: '5s' }, 'dedup.atMost'],
  ['no window', { key, throttle: 0 }, 'dedup.throttle'],
  ['a negative window', { key, debounce: '-5s' }, 'dedup.debounce'],
])('defineJob rejects %s', (_what, value, option) => {
  const define = (): unknown => readDedup(value)
  expect(define).toThrow(InvalidOptionError)
  expect(define).toThrow(expect.objectContaining({ option }))
})

test('defineJob reads dedup and merge when the kind is defined', () => {
  // @ts-expect-error a JavaScript caller's mistake
  expect(() => defineJob('x', { dedup: { key: 'k', scope: 'all' } })).toThrow(InvalidOptionError)
  // @ts-expect-error a JavaScript caller's mistake
  expect(() => defineJob('x', { merge: 'override' })).toThrow(InvalidOptionError)
})

test('the key of the call overrides that of the kind, and a key function that returns undefined sets none', () => {
  const rule = readDedup((input: unknown) => (input === 1 ? undefined : `k${String(input)}`))
  expect(keyFor(rule, 2, undefined)).toBe('k2')
  expect(keyFor(rule, 2, 'mine')).toBe('mine')
  expect(keyFor(rule, 1, undefined)).toBeNull()
  expect(keyFor(null, 1, undefined)).toBeNull()
  expect(keyFor(null, 1, 'mine')).toBe('mine')
})

test.each<readonly [what: string, key: unknown]>([
  ['is empty', ''],
  ['is a megabyte', 'k'.repeat(1_000_000)],
  ['is 1 001 bytes', 'é'.repeat(500) + 'k'],
  ['contains U+0000', 'a\u0000b'],
  ['contains a lone surrogate', 'a\ud800'],
  ['is a number', 5],
  ['is null', null],
])('a key that %s is rejected with a short message', (_what, value) => {
  const rule = readDedup(() => value)
  const read = (): unknown => keyFor(rule, {}, undefined)
  expect(read).toThrow(InvalidNameError)
  expect(read).toThrow(/^.{20,500}$/s)
})

test('a key may have 1 000 bytes', () => {
  expect(keyFor(null, {}, 'é'.repeat(500))).toHaveLength(500)
})

test.each<readonly [ofKind: object, call: unknown, mode: object]>([
  [{ scope: 'live', due: 'new' }, 'mine', { type: 'live', rerun: false, due: 'new' }],
  [{ throttle: 5 }, { key: 'mine' }, { type: 'throttle', windowMs: 5 }],
  [{ scope: 'live', rerun: true }, { due: 'new' }, { type: 'live', rerun: true, due: 'new' }],
  [{ scope: 'live', rerun: true }, { scope: 'live' }, { type: 'live', rerun: true }],
  [{ scope: 'live', rerun: true }, { scope: 'pending' }, { type: 'pending' }],
  [{ due: 'new' }, { scope: 'live' }, { type: 'live', rerun: false, due: 'new' }],
  [{ due: 'new' }, { due: 'earlier' }, { type: 'pending', lacksScope: true, due: 'earlier' }],
  [{ due: 'new' }, { scope: 'record' }, { type: 'record' }],
  [{ debounce: 5, scope: 'live', rerun: true }, { scope: 'live' }, { type: 'live', rerun: true }],
  [{ debounce: 5 }, { scope: 'pending', due: 'new' }, { type: 'pending', due: 'new' }],
])('a kind with %j and a call with %j have the mode %j', (ofKind, call, mode) => {
  expect(ruleOf(readDedup({ key, ...ofKind }), call)?.mode).toStrictEqual({
    ...mode,
    acrossGroups: false,
  })
})

test.each<readonly [call: unknown, ofKind: object | null, message: RegExp]>([
  [{}, null, /dedup.key.*the kind has no key either/],
  [{ key: undefined, scope: 'record' }, null, /leave dedup out/],
  [{ key: 7 }, null, /number.*dedup key/],
  [{ key }, null, /dedup key/],
  [{ key: 'k', scope: 'running' }, null, /dedup.scope.*running.*'pending', 'live' or 'record'/],
  [{ key: 'k', due: 'later' }, null, /dedup.due.*later.*'earlier' or 'new'/],
  [{ key: 'k', due: new Date(0) }, null, /delay or at/],
  [{ key: 'k', due: null }, null, /dedup.due/],
  [{ key: 'k', scope: 'record', due: 'new' }, null, /never changes.*Remove due/],
  [{ due: 'new' }, { scope: 'record' }, /never changes.*Remove due/],
  [{ due: 'new' }, { throttle: 5 }, /kind's throttle/],
  [{ due: 'earlier' }, { debounce: 5 }, /kind's debounce/],
  [{ key: 'k', throttle: '1s' }, null, /Set dedup.throttle in defineJob/],
  [{ key: 'k', merge: 'keep' }, null, /Set merge in defineJob/],
  [{ key: 'k', scop: 'live' }, null, /Did you mean scope/],
  [['k'], null, /expected an object/],
])('a call with %j is rejected if the kind has %j', (call, ofKind, message) => {
  expect(() => ruleOf(ofKind && readDedup({ key, ...ofKind }), call)).toThrow(message)
})
