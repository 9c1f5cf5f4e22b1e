import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../src/index.ts'
import type { JobKind, Run } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { continueRefused } from '../support/refused-jobs.ts'

const REFUSED = "Refused 'keyed-child'"
const input = typed<string>()
const billing = defineJob('billing')
const unkeyed = defineJob('charge', { input })
const keyed = defineJob('charge', {
  input,
  dedup: (id) => (id.startsWith('key') ? id.trim() : undefined),
})

type Charge = typeof keyed
type Options = { readonly dedup?: null }

function release(kind: Charge, parent: (run: Run<typeof billing>) => Promise<unknown>) {
  const charged: string[] = []
  const handlers = defineHandlers()
    .handle(kind, (invoice) => void charged.push(invoice.slice(0, 5)))
    .handle(billing, async (_input, run) => void (await parent(run)))
  return { charged, handlers }
}

test.each<[string, (run: Run<typeof billing>, options: Options) => Promise<unknown>]>([
  ['call', (run, options) => run.call(keyed, 'key 1', options)],
  ['callMany', (run, options) => run.callMany(keyed, ['key 1'], options)],
  ['gather', (run, options) => run.gather(keyed, ['key 1'], options)],
])('run.%s is refused for a child with a key, until it passes dedup: null', async (_name, call) => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const { id } = await mill.enqueue(billing)
  const wrong = release(keyed, (run) => call(run, {}).catch(() => undefined))
  await expect(mill.drain(wrong.handlers)).rejects.toThrow(REFUSED)

  await continueRefused(mill)
  const right = release(keyed, (run) => call(run, { dedup: null }))
  await mill.drain(right.handlers)
  expect([wrong.charged, right.charged]).toEqual([[], ['key 1']])
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: 0 })
})

test('a recorded call replays, also in a manual retry, and an input without a key is called', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const { id } = await mill.enqueue(billing)
  const parent = (kind: Charge) => async (run: Run<typeof billing>) => {
    await run.call(kind, 'key 1', { name: 'first' })
    await run.call(kind, 'key 2', { name: 'second', delay: '1h' })
    await run.call(kind, 'plain', { name: 'third' })
  }
  await mill.drain(release(unkeyed, parent(unkeyed)).handlers, { for: '1m' })
  await mill.jobs.cancel(id)
  await mill.jobs.retry(id)
  const { charged, handlers } = release(keyed, parent(keyed))
  await mill.drain(handlers, { for: '3h' })
  expect(charged).toEqual(['key 2', 'plain'])
})

/** Eight large inputs fill a chunk, so the call is half recorded when the generator throws. */
function* inputs(prefix: string, isInterrupted: boolean): Generator<string> {
  for (let n = 1; n <= 9; n += 1) yield `${prefix} ${n}`.padEnd(250_000)
  if (isInterrupted) throw new Error('the connection was lost')
  yield 'key 0'
}

test('a half-recorded callMany finishes only if it has already dropped a key', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  async function resume(prefix: string): Promise<readonly string[]> {
    const { id } = await mill.enqueue(billing)
    const before = release(unkeyed, (run) => run.callMany(unkeyed, inputs(prefix, true)))
    await mill.drain(before.handlers, { for: 1 })
    expect(await Array.fromAsync(mill.jobs.list({ parent: id }))).toHaveLength(8)
    const after = release(keyed, (run) => run.callMany(keyed, inputs(prefix, false)))
    await mill.drain(after.handlers, { for: '1h' })
    return [...before.charged, ...after.charged].toSorted()
  }
  expect(await resume('key')).toEqual(Array.from({ length: 10 }, (_none, n) => `key ${n}`))
  await expect(resume('not')).rejects.toThrow(REFUSED)
})

test('a kind whose key function always returns a string does not compile as a child', () => {
  const byFunction = defineJob('a', { input, dedup: (id) => id })
  const byOptions = defineJob('b', { input, dedup: { key: () => 'all', scope: 'live' } })
  const spelledOut: JobKind<{
    name: 'a'
    input: string
    parsed: string
    carry: undefined
    result: unknown
  }> = byFunction
  async function handler<K extends JobKind>(run: Run, generic: K): Promise<void> {
    // @ts-expect-error
    await run.call(byFunction, '1')
    // @ts-expect-error
    await run.callMany(byOptions, ['1'], { name: 'all' })
    // @ts-expect-error
    await run.gather(byFunction, ['1'], { settled: true })
    await run.call(byFunction, '1', { dedup: null })
    await run.callMany(byOptions, ['1'], { dedup: null })
    await run.gather(byFunction, ['1'], { settled: true, dedup: null })
    await run.call(spelledOut, '1')
    await run.callMany(generic, [])
  }
  expect(handler).toBeDefined()
})
