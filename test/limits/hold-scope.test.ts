import { expect, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, RateLimited, typed } from '../../src/index.ts'
import type { RateLimitedOptions } from '../../src/index.ts'
import { breakerWith, countOf, openMill, unavailable } from './provider.ts'

const input = typed<string>()
const retry = { failures: 10 }
const call = defineJob('call', { input, retry })

test.each([
  ['the default queue', {}, undefined, 'ab'],
  ['a group of the default queue', { group: 'acme' }, undefined, 'ab'],
  ['the default queue, with a scope', {}, 'queue', 'a'],
  ['a group of the default queue, with a scope', { group: 'acme' }, 'group', 'a'],
  ['a named queue', { queue: 'provider' }, undefined, 'a'],
] as const)('after a rate limit in %s', async (_title, options, scope, expected) => {
  await using mill = await openMill()
  let started = ''
  await mill.enqueue(call, 'a', options)
  await mill.enqueue(call, 'b', { ...options, delay: '1m' })
  const handlers = defineHandlers().handle(call, (name) => {
    started += name
    if (started === 'a') throw new RateLimited('1h', { scope })
  })
  await mill.drain(handlers, { for: '59m' })
  expect(started).toBe(expected)
  await mill.drain(handlers, { for: '1m' })
  expect(await countOf(mill, 'completed')).toBe(2)
})

test('a claimed job of the default queue waits alone, and its journal says so', async () => {
  await using mill = await openMill()
  const { id } = await mill.enqueue(call, 'a')
  const [handle] = await mill.claim({ kinds: [call] })
  await handle?.retry({ error: new RateLimited('1h') })
  await mill.enqueue(call, 'b')
  expect(await mill.claim({ kinds: [call] })).toMatchObject([{ input: 'b' }])
  const notes = []
  for await (const { note } of mill.jobs.journal(id)) notes.push(note)
  expect(notes).toEqual(['rate limited: only this job waits'])
})

test.each<[string, { isKeyed?: false; group?: string }, RateLimitedOptions, string]>([
  ['only its key', {}, {}, 'a1 b1'],
  ['its queue with a scope', {}, { scope: 'queue' }, 'a1'],
  ['its queue in an outage', {}, { outage: true }, 'a1'],
  ['its group', { group: 'acme' }, {}, 'a1'],
  ['its queue if it has no key', { isKeyed: false }, {}, 'a1'],
])('a message holds %s', async (_title, { isKeyed = true, group }, options, expected) => {
  await using mill = await openMill()
  const key = isKeyed ? (name: string) => name.charAt(0) : undefined
  const outbox = defineOutbox('hooks', {
    message: input,
    key,
    onDead: 'continue',
    queue: 'hooks',
    retry,
  })
  const started: string[] = []
  await mill.send(outbox, 'a1', { group })
  for (const name of ['a2', 'b1']) await mill.send(outbox, name, { group, delay: '1m' })
  const handlers = defineHandlers().deliver(outbox, (name) => {
    if (started.push(name) === 1) throw new RateLimited('1h', options)
  })
  await mill.drain(handlers, { for: '59m' })
  expect(started.join(' ')).toBe(expected)
  await mill.drain(handlers, { for: '2m' })
  expect(await countOf(mill, 'completed')).toBe(3)
})

test.each([
  ['a job waits alone', false, 10, 'completed'],
  ['a batch waits alone', true, 10, 'completed'],
  ['work that is not repeated sets the hold', false, 1, 'pending'],
])('in an outage in the default queue, %s', async (_title, isBatch, failures, state) => {
  await using mill = await openMill()
  const renew = defineJob('renew')
  const breaker = breakerWith({ threshold: 1, hold: '1h' })
  await mill.enqueue(call, 'a', { retry: { failures } })
  const { id } = await mill.enqueue(renew, undefined, { delay: '1m' })
  const others = defineHandlers().handle(renew, () => {})
  const handlers = isBatch
    ? others.handleMany(call, (_jobs, batch) => breaker(batch, unavailable), { size: 2 })
    : others.handle(call, (_name, run) => breaker(run, unavailable))
  const runs = await mill.drain(handlers, { for: '59m' })
  expect(runs.filter(({ kind }) => kind === 'call')).toHaveLength(1)
  expect(await mill.jobs.get(id)).toMatchObject({ state })
})
