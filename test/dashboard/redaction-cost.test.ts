import { defineHandlers, defineJob, defineOutbox, GiveUp, typed } from 'millrace'
import type { Json } from 'millrace'
import { expect, test, vi } from 'vitest'
import { applyEdit } from '../../src/dashboard/secrets/edited-input.ts'
import { hideInJson } from '../../src/dashboard/secrets/hide-in-json.ts'
import {
  repeatsHiddenValue,
  repeatsSecret,
} from '../../src/dashboard/secrets/repeats-hidden-value.ts'
import { openScene } from '../health/scene.ts'
import { boardOf } from './board.ts'

test('to show a key, lists search only those strings of a large input that concern it', async () => {
  await using scene = await openScene()
  const { mill } = scene
  const value = typed<Record<'key' | 'filler' | 'note' | 'token', string>>()
  const mail = defineJob('mail', { input: value, dedup: { key: ({ key }) => key } })
  const mails = defineOutbox('mails', { message: value, key: ({ key }) => key, onDead: 'halt' })
  for (const key of ['order-7', 'user-abc123']) {
    const input = { key, filler: 'word '.repeat(1_000), note: 'unrelated', token: 'abc123' }
    await mill.enqueue(mail, input)
    await mill.send(mails, input)
  }
  await mill.drain(
    defineHandlers().deliver(mails, () => Promise.reject(new GiveUp('no'))),
    { for: '1s' },
  )
  const board = boardOf(mill)

  using replaceAll = vi.spyOn(String.prototype, 'replaceAll')
  const jobs = await board.get('api/jobs?kind=mail')
  const outboxes = await board.get('api/outboxes')
  const searched = replaceAll.mock.contexts.map(String)

  expect(jobs.json).toHaveProperty('items.length', 2)
  expect(jobs.json).toMatchObject({
    items: expect.arrayContaining(
      ['order-7', 'hidden'].map((dedupKey) => expect.objectContaining({ dedupKey })),
    ),
  })
  expect(outboxes.json).toMatchObject({ halted: [{ key: 'order-7' }, { key: 'hidden' }] })
  expect(searched).toContain('order-7')
  expect(searched).not.toContain('unrelated')
})

test.each<[key: string, input: Json, isHidden: boolean]>([
  ['user ABC123', { token: 'abc123' }, true],
  ['user abc123', { token: 'abc123', id: 'abc123' }, false],
  ['user abc123', { token: 'abc123', abc123: 1 }, true],
  ['user 12', { pin: 12 }, true],
  ['user 123', { pin: 12 }, false],
  ['abc123', { link: 'https://example.com/?token=abc123' }, true],
  ['user token=abc123', { query: 'token=abc123' }, true],
  ['user token=a\nb', { query: 'token=a\nb' }, true],
  ['user abc123', { name: 'password', value: 'abc123' }, true],
  ['user abc123', { credentials: { all: ['abc123'] } }, true],
  ['c123","next', ['token=abc123', 'next'], true],
  ['order 7', { order: 7, link: 'https://example.com/?token=abc123' }, false],
])('the key %j of %j is judged as if the whole input was redacted', (key, input, isHidden) => {
  const stored = JSON.stringify(input)
  expect(repeatsHiddenValue(key, { stored, shown: hideInJson(stored) })).toBe(isHidden)
  expect(repeatsSecret(key, stored)).toBe(isHidden)
})

/** How many texts the merge of an edit at this depth splits into words. */
function countSplits(depth: number): number {
  const nest = (inner: string): string => `${'{"next":'.repeat(depth)}${inner}${'}'.repeat(depth)}`
  const stored = nest('{"token":"abc123","count":1}')
  const edited = nest('{"token":"hidden","count":2}')
  using match = vi.spyOn(String.prototype, 'match')
  const merged = applyEdit({ stored, shown: hideInJson(stored), edited })
  const count = match.mock.calls.length
  expect(merged).toBe(nest('{"token":"abc123","count":2}'))
  return count
}

test('the merge of an edited copy does not split a nested input into words once for each level', () => {
  expect(countSplits(30)).toBeLessThanOrEqual(10 * countSplits(3))
})
