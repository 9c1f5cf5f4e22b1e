import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { fail } from './flows.ts'

const copy = defineJob('copy', { input: typed<string>() })
const move = defineJob('move', {
  result: typed<unknown>(),
  signals: { go: typed<null>() },
})

type Parent = (run: Run<typeof move>) => Promise<unknown>

const FILES = ['a', 'b']
const COUNTS = { completed: 1, dead: 1, cancelled: 0 }
const CHILDREN = { kind: 'copy' } as const

/** Each child takes ten seconds, and the copy of `b` fails until it is repaired. */
async function start() {
  const mill = await testMill({ database: await poolOfFile() })
  const effects: string[] = []
  let isBroken = true
  const { id } = await mill.enqueue(move)
  async function drain(parent: Parent, duration: '1s' | '1m' = '1m') {
    const handlers = defineHandlers()
      .handle(move, (_input, run) => parent(run))
      .handle(copy, async (file, run) => {
        await run.sleep('copy', '10s')
        return isBroken && file === 'b' ? fail(new GiveUp('disk full')) : effects.push(file)
      })
    await mill.drain(handlers, { for: duration })
    return mill.jobs.get(id)
  }
  const repair = (): void => void (isBroken = false)
  return { mill, id, effects, drain, repair, [Symbol.asyncDispose]: () => mill.close() }
}

const throwing: Parent = (run) => run.callMany(copy, FILES)
const settled: Parent = (run) => run.callMany(copy, FILES, { settled: true })

test('callMany throws if a child is dead, and a retry repeats only that child', async () => {
  await using t = await start()
  const parent: Parent = (run) =>
    throwing(run).then(() => run.step('delete', () => t.effects.push('delete')))

  expect(await t.drain(parent)).toMatchObject({
    state: 'dead',
    error: { name: 'GiveUp', message: expect.stringContaining('1 dead, 0 cancelled') },
  })
  t.repair()
  expect(await t.mill.jobs.retry({ kind: 'move' })).toMatchObject({ applied: 1 })
  await t.drain(parent)
  expect(t.effects).toEqual(['a', 'b', 'delete'])
})

test('a waiting callMany shows no error', async () => {
  await using t = await start()
  await t.drain(throwing, '1s')

  expect((await t.mill.jobs.steps(t.id).page()).items).toMatchObject([{ error: null }])
})

test('with settled, callMany returns the counts', async () => {
  await using t = await start()

  expect(await t.drain(settled)).toMatchObject({ state: 'completed', result: COUNTS })
})

test.each<[string, Parent]>([
  ['used no step', async () => 'refunded'],
  ['refunded and gave up', (run) => run.step('refund', () => 1).then(() => fail(new GiveUp('no')))],
])('a retry by filter skips the child if the handler caught the error and %s', async (_, react) => {
  await using t = await start()
  const parent: Parent = (run) => throwing(run).catch(() => react(run))
  await t.drain(parent)
  t.repair()

  expect(await t.mill.jobs.retry(CHILDREN)).toMatchObject({ blocked: [{ isCaught: true }] })
  await t.mill.jobs.retry({ kind: 'move' })
  await t.drain(parent)
  expect(t.effects).toEqual(['a'])
})

const thenWait =
  (parent: Parent): Parent =>
  async (run) => {
    const value = await parent(run).catch(() => 'thrown')
    await run.waitFor('go', { timeout: '1d' })
    return value
  }

// A call with `settled` stores what every `callMany` of 0.7.0 stored.
test.each([
  [settled, COUNTS],
  [throwing, 'thrown'],
])('a recorded outcome replays unchanged without settled (%#)', async (first, result) => {
  await using t = await start()
  await t.drain(thenWait(first))
  await t.mill.signal(move, t.id, 'go', null)

  expect(await t.drain(thenWait(throwing))).toMatchObject({ result })
})

test.each([
  [true, { state: 'completed', result: COUNTS }],
  [false, { state: 'dead' }],
])('an open call that expected counts is refused until it has settled: %s', async (choice, end) => {
  await using t = await start()
  await t.drain(settled, '1s')

  await expect(t.drain(thenWait(throwing))).rejects.toThrow("Refused 'missing-settled'")
  expect(await t.mill.jobs.get(t.id)).toMatchObject({ state: 'pending', failures: 0 })
  expect(t.effects).toEqual(['a'])
  await t.mill.jobs.reschedule(t.id, { delay: 0 })
  expect(await t.drain((run) => run.callMany(copy, FILES, { settled: choice }))).toMatchObject(end)
})

test('an open call that expected counts continues if all children complete', async () => {
  await using t = await start()
  t.repair()
  await t.drain(settled, '1s')

  expect(await t.drain(throwing)).toMatchObject({ state: 'completed' })
})
