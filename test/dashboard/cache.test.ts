import { defineJob } from 'millrace'
import type { Mill } from 'millrace'
import { expect, test } from 'vitest'
import { gate } from '../support/gate.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const mail = defineJob('mail', { queue: 'mail' })
const PAUSED = { queues: [{ queue: 'mail', pausedSince: expect.any(String) }] }
const RUNNING = { queues: [{ queue: 'mail', pausedSince: null }] }

/** A client that calls `afterRead` before it returns the list of queues. */
function delayed(mill: Mill, afterRead: () => unknown): Mill {
  const list = async () => {
    const queues = await mill.queues.list()
    await afterRead()
    return queues
  }
  return Object.create(mill, { queues: { value: { ...mill.queues, list } } })
}

test('a pause is visible at once, although slow reads are cached for long', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(mail)
  const board = boardOf(delayed(t.mill, () => t.clock.advance(1_000)))
  await board.get('api/queues')
  t.clock.advance(5_000)
  expect((await board.get('api/queues')).json).toMatchObject({ ...RUNNING, refresh: 20_000 })
  await board.post('api/queues/pause', { queue: 'mail' })
  expect((await board.get('api/queues')).json).toMatchObject(PAUSED)
})

test('a read that began before an action is not served after it, and reads do not pile up', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(mail)
  using held = gate()
  let isHeld = true
  const board = boardOf(delayed(t.mill, () => isHeld && held.enter('read')))
  const before = board.get('api/queues')
  await until(() => held.now === 1)
  isHeld = false
  await board.post('api/queues/pause', { queue: 'mail' })
  isHeld = true
  const after = [board.get('api/queues'), board.get('api/queues')]
  await board.get('api/locks')
  held.open()
  expect((await before).json).toMatchObject(RUNNING)
  for (const { json } of await Promise.all(after)) expect(json).toMatchObject(PAUSED)
  expect({ reads: held.names.length, peak: held.peak }).toEqual({ reads: 2, peak: 1 })
})

test('a refused action clears the cache, and a dry run does not', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(mail)
  const board = boardOf(t.mill)
  await board.get('api/queues')
  await t.mill.queues.pause('mail')
  await board.post('api/jobs/cancel', { filter: { kind: ['mail'] }, dryRun: true })
  expect((await board.get('api/queues')).json).toMatchObject(RUNNING)
  expect((await board.post('api/jobs/copy', { id: '0'.repeat(26) })).status).toBe(404)
  expect((await board.get('api/queues')).json).toMatchObject(PAUSED)
})

test.each([
  ['operate', PAUSED],
  ['view', RUNNING],
] as const)('the last action of a page with the level %s', async (level, expected) => {
  await using t = await manualSetup()
  await t.mill.enqueue(mail)
  const board = boardOf(t.mill, { access: () => level })
  const headers = { 'millrace-last-action': 'a' }
  await board.get('api/queues')
  await t.mill.queues.pause('mail')
  expect((await board.get('api/queues', headers)).json).toMatchObject(expected)
  // The same action clears the cache only once.
  await t.mill.queues.resume('mail')
  expect((await board.get('api/queues', headers)).json).toMatchObject(expected)
})
