import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import {
  literalPrefixOf,
  isPattern,
  createQueueMatcher,
  escapeQueueName,
} from '../../src/core/queue-patterns.ts'
import { queueCapsOf, servedQueues } from '../../src/worker/claim/discovery/served-queues.ts'
import { setup } from '../support/mill.ts'

const MATCHES: readonly (readonly [text: string, served: string, others: string])[] = [
  ['mail', 'mail', 'mail2 Mail'],
  ['*', 'mail * a*b', ''],
  ['tenant-*', 'tenant- tenant-7 tenant-*', 'tenant mail a-tenant-7'],
  ['*-mail', 'eu-mail -mail', 'mail eu-mails'],
  ['eu-*-mail', 'eu-1-mail eu--mail', 'eu-mail eu-1-mails'],
  ['a*a', 'aa aba', 'a'],
  ['a*b*b*c', 'abbc a1b2b3c', 'abc'],
  ['a[*]', 'a*', 'a ab a[*]'],
  ['a[*]*', 'a* a*b', 'ab'],
  ['100%_*', '100%_ 100%_a', '1000a 100%a'],
  ['a.c', 'a.c', 'abc'],
  ['back\\slash*', 'back\\slash1', 'backslash1'],
]

test.each(MATCHES)('a worker on %s serves %s, and not %s', async (text, served, others) => {
  const names = `${served} ${others}`.split(' ').filter((name) => name !== '')
  expect(names.filter(createQueueMatcher(text)).join(' ')).toBe(served)
  expect(names.filter(servedQueues([text, 'else']).has).join(' ')).toBe(served)
})

test('a queue name that was escaped means that queue alone, whatever characters it has', async () => {
  const name = fc.string({ unit: fc.constantFrom('*', '[', ']', 'a', '\\') })
  await fc.assert(
    fc.property(name, name, (one, other) => {
      const text = escapeQueueName(one)
      expect(isPattern(text)).toBe(false)
      expect(createQueueMatcher(text)(other)).toBe(one === other)
      expect(one.startsWith(literalPrefixOf(text))).toBe(true)
    }),
  )
})

test('a few queues are looked up by name, many by a scan over their common prefix', () => {
  const tenants = Array.from({ length: 2_000 }, (_, number) => `tenant-${number + 1_000}`)
  expect(servedQueues(['mail', 'images'])).toMatchObject({ names: ['mail', 'images'] })
  expect(servedQueues(['mail', 'm*', 'tenant-*'])).toMatchObject({
    names: null,
    prefixes: ['m', 'tenant-'],
  })
  expect(servedQueues(tenants)).toMatchObject({ names: null, prefixes: ['tenant-'] })
  expect(servedQueues([...tenants, '💧', '💨']).prefixes).toEqual([''])
})

test('the cap of a queue overrides that of a pattern, and the first matching pattern overrides later ones', () => {
  const { get } = queueCapsOf(
    new Map([
      ['a*', 2],
      ['*', 3],
      ['all', Number.POSITIVE_INFINITY],
      ['a[*]', 9],
    ]),
  )
  expect(['ab', 'b', 'all', 'a*'].map(get)).toEqual([2, 3, Number.POSITIVE_INFINITY, 9])
})

test('a queue that is really called tenant-* still works, and the queue of a kind is never a pattern', async () => {
  await using t = await setup()
  const visit = defineJob('visit')
  const starred = defineJob('starred', { queue: 'star-*' })
  await t.mill
    .worker({ queues: ['tenant-*'] })
    .handle(visit, () => undefined)
    .start()
  // Kinds name queues, never patterns.
  await t.mill
    .worker()
    .handle(starred, () => undefined)
    .start()
  const { id } = await t.mill.enqueue(visit, undefined, { queue: 'tenant-*' })
  const { id: starredId } = await t.mill.enqueue(starred)
  const { id: elsewhere } = await t.mill.enqueue(starred, undefined, { queue: 'star-1' })
  expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
  expect(await t.mill.jobs.wait(starredId)).toMatchObject({ state: 'completed' })
  expect(await t.mill.jobs.explain(elsewhere)).toMatchObject({ reasons: [{ code: 'no-worker' }] })
})
