import { defineJob, typed } from 'millrace'
import { hideSecrets } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { applyEdit } from '../../src/dashboard/secrets/edited-input.ts'
import { setup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const refund = defineJob('refund', { input: typed<unknown>() })

function maskCustomer(value: unknown): unknown {
  const { address: _address, ...rest } = Object(value)
  return typeof value === 'string' ? value : { ...rest, email: 'a***@example.org' }
}

test('an edited copy keeps the stored value of each field that redact has masked or dropped', async () => {
  await using t = await setup()
  const board = boardOf(t.mill, { redact: maskCustomer })
  const stored = { email: 'ada@example.org', address: 'Main Street', amount: 1 }
  const { id } = await t.mill.enqueue(refund, stored)
  const { text } = Object((await board.get(`api/jobs/${id}`)).json).job.input
  const input = JSON.stringify({ ...JSON.parse(text), amount: 2 })
  const copy = Object((await board.post('api/jobs/copy', { id, input })).json)
  expect((await t.mill.jobs.get(copy.id))?.input).toEqual({ ...stored, amount: 2 })
})

test('a copy is refused if redact masks differently each time', async () => {
  await using t = await setup()
  let calls = 0
  const board = boardOf(t.mill, { redact: () => ({ name: `person ${calls++}` }) })
  const { id } = await t.mill.enqueue(refund, { name: 'Ada' })
  expect(await board.post('api/jobs/copy', { id, input: '{"name":"person x"}' })).toMatchObject({
    status: 400,
    text: expect.stringContaining('another result each time'),
  })
})

test('a viewer who may not see payloads replaces the whole input', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(refund, { token: 't0p', amount: 1 })
  const board = boardOf(t.mill, { payloads: 'never' })
  const copy = Object((await board.post('api/jobs/copy', { id, input: '{"amount":2}' })).json)
  expect((await t.mill.jobs.get(copy.id))?.input).toEqual({ amount: 2 })
})

function edit(stored: unknown, edited: unknown, shown = hideSecrets(stored)): unknown {
  const [one, two, three] = [stored, shown, edited].map((value) => JSON.stringify(value))
  return JSON.parse(applyEdit({ stored: one ?? '', shown: two ?? '', edited: three ?? '' }))
}

const item = (n: number, token: string) => ({ n, token })
const ITEMS = [item(1, 'a1'), item(2, 'b2')]

test.each<
  readonly [what: string, stored: unknown, edited: unknown, copy: unknown, shown?: unknown]
>([
  ['a deleted secret', item(1, 't0p'), { n: 1 }, { n: 1 }],
  ['a replaced secret', item(1, 't0p'), item(1, 'new'), item(1, 'new')],
  ['one changed item', ITEMS, [item(1, 'hidden'), item(3, 'hidden')], [ITEMS[0], item(3, 'b2')]],
  ['a list of real values', ITEMS, [item(5, 'new')], [item(5, 'new')]],
  ['a corrected address', ['jon@a.org'], ['john@a.org'], ['john@a.org'], ['j***@a.org']],
  ['a masked number', { pin: 7, n: 1 }, { pin: 0, n: 2 }, { pin: 7, n: 2 }, { pin: 0, n: 1 }],
  ['a renamed field', { ada: 1, n: 1 }, { x: 1, n: 2 }, { ada: 1, n: 2 }, { x: 1, n: 1 }],
  ['a new input for a hidden one', { name: 'Ada' }, { name: 'Eve' }, { name: 'Eve' }, '[REDACTED]'],
  [
    'two replaced secrets',
    { a: ITEMS[0], b: ITEMS[1] },
    { a: item(1, 'x'), b: item(2, 'y') },
    { a: item(1, 'x'), b: item(2, 'y') },
  ],
])('an edit may have %s', (...[_what, stored, edited, copy, shown]) => {
  expect(edit(stored, edited, shown)).toEqual(copy)
})

test.each<readonly [what: string, stored: unknown, edited: unknown, shown?: unknown]>([
  ['under a new name', { token: 't0p' }, { apiKey: 'hidden' }],
  ['in a moved item', [{ token: 't0p' }], [{ token: 'new' }, { token: 'hidden' }]],
  ['in swapped items', ITEMS, [item(2, 'hidden'), item(1, 'hidden')]],
  [
    'in swapped objects',
    { a: ITEMS[0], b: ITEMS[1] },
    { a: item(2, 'hidden'), b: item(1, 'hidden') },
  ],
  [
    'in a renamed link',
    { url: '/a?token=t0p' },
    { url: '/a?token=hidden', link: '/b?token=hidden' },
  ],
  [
    'in a visible field',
    { to: 'ada@a.org', cc: '' },
    { to: 'a***@a.org', cc: 'a***@a.org' },
    { to: 'a***@a.org', cc: '' },
  ],
  ['that is a moved number', { pin: 7 }, { code: 0 }, { pin: 0 }],
  ['that is a deleted name', { ada: 1, n: 1 }, { n: 1 }, { x: 1, n: 1 }],
  ['in an edited link', { url: '/a?token=t0p' }, { url: '/b?token=hidden' }],
  ['beside the real value', ['hidden', 'sk_live_12345678'], ['hidden', 'hidden', 'more']],
  ['in an edited address', { to: 'ada@a.org' }, { to: 'a***@b.org' }, { to: 'a***@a.org' }],
  ['in a wrapped input', { name: 'Ada' }, { name: '[REDACTED]' }, '[REDACTED]'],
  ['in a list that lacks fields', ITEMS, [{ n: 1 }], [{ n: 1 }, { n: 2 }]],
])('an edit is refused with a mask %s', (...[_what, stored, edited, shown]) => {
  expect(() => edit(stored, edited, shown)).toThrow('your edit may contain its mask')
})

test('an edit keeps all digits of a number', () => {
  const stored = '{"id":12345678901234567891,"token":"t0p"}'
  const shown = stored.replace('t0p', 'hidden')
  expect(applyEdit({ stored, shown, edited: shown.replace('91', '92') })).toBe(
    stored.replace('91', '92'),
  )
})

test('with kinds, a copy that the schema rejects is refused, without a hidden value', async () => {
  await using t = await setup()
  const schema = z
    .object({ token: z.string(), amount: z.number() })
    .refine(({ amount }) => amount > 0, {
      error: ({ input }) => `nothing to pay for ${Object(input).token}`,
    })
  const pay = defineJob('pay', { input: schema })
  const board = boardOf(t.mill, { kinds: [pay] })
  const { id } = await t.mill.enqueue(pay, { token: 'tok-4711', amount: 1 })
  const input = '{"token":"new","amount":"two"}'
  expect(await board.post('api/jobs/copy', { id, input })).toMatchObject({ status: 400 })
  const copy = (amount: unknown) =>
    board.post('api/jobs/copy', { id, input: JSON.stringify({ token: 'hidden', amount }) })
  expect(await copy('two')).toMatchObject({ status: 400, text: expect.stringContaining('amount') })
  expect(await copy(0)).toMatchObject({ status: 400, text: expect.not.stringContaining('4711') })
  expect((await t.mill.jobs.count({ kind: pay })).value).toBe(1)
})

test('an input from which a key or group cannot be computed is refused with the error', async () => {
  await using t = await setup()
  const input = typed<{ user: { id: string } }>()
  const keyed = defineJob('keyed', { input, dedup: { key: ({ user }) => user.id } })
  const grouped = defineJob('grouped', { input, group: ({ user }) => user.id })
  const board = boardOf(t.mill, { kinds: [keyed, grouped] })
  const { id } = await t.mill.enqueue(keyed, { user: { id: 'a' } })
  for (const [route, body] of [
    ['enqueue', { kind: 'keyed' }],
    ['enqueue', { kind: 'grouped', input: '{}' }],
    ['copy', { id, input: '{}' }],
  ] as const) {
    expect(await board.post(`api/jobs/${route}`, body)).toMatchObject({
      status: 400,
      text: expect.stringMatching(/cannot be computed from this input: Cannot (read|destructure)/),
    })
  }
  expect((await t.mill.jobs.list({}).page()).items).toHaveLength(1)
  expect((await board.get('api/decisions')).json).toMatchObject({ decisions: [] })
})
