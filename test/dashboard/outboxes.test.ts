import { defineHandlers, defineJob, defineOutbox, GiveUp, typed } from 'millrace'
import type { Mill } from 'millrace'
import { metrics } from 'millrace/metrics'
import { testMill } from 'millrace/testing'
import { expect, test } from 'vitest'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { boardOf } from './board.ts'

const options = { message: typed<string>(), key: (key: string) => key }
const hooks = defineOutbox('hooks', {
  ...options,
  onDead: 'halt',
  retry: { failures: 20, backoff: { type: 'fixed', base: '10m' } },
})
const mails = defineOutbox('mails', { ...options, onDead: 'continue' })
const GAUGE = 'millrace_outbox_oldest_message_seconds'

const read = async (mill: Mill, query = ''): Promise<unknown> =>
  (await boardOf(mill).get(`api/outboxes${query}`)).json
const gauges = async (mill: Mill): Promise<string[]> =>
  (await metrics(mill).text()).split('\n').filter((line) => line.startsWith(GAUGE))

for (const where of ['a server', 'PGlite']) {
  test(
    `on ${where}, a failing key is listed with its redacted error, and a halted one only counts in the gauge`,
    slowUnless(where === 'a server'),
    async () => {
      const database = where === 'a server' ? await poolOfFile() : undefined
      await using mill = await testMill({ database, now: new Date(NOON) })
      await mill.send(hooks, 'gone')
      mill.advance('1m')
      const { id } = await mill.send(hooks, 'acme')
      await mill.send(hooks, 'acme')
      const handlers = defineHandlers().deliver(hooks, (key) => {
        throw key === 'gone'
          ? new GiveUp('410')
          : new Error('500 from https://ada:hunter2@shop.test')
      })
      await mill.drain(handlers, { for: '29m' })
      const row = {
        id,
        since: new Date(NOON + 60_000).toISOString(),
        waiting: { value: 2, exact: true },
        error: { name: 'Error' },
      }
      expect(await read(mill)).toMatchObject({
        lagging: [{ ...row, key: 'acme' }],
        isPartial: false,
      })
      const viewed = await boardOf(mill, { access: () => 'view' }).get('api/outboxes')
      expect(viewed.json).toMatchObject({ lagging: [{ ...row, key: null }] })
      expect(viewed.text).not.toMatch(/acme|hunter2/)
      expect(await gauges(mill)).toEqual([`${GAUGE}{outbox="hooks"} 1800`])
    },
  )
}

test('without a worker the oldest key is first, and cancelled or delayed messages are not behind', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  await mill.jobs.cancel((await mill.send(hooks, 'a')).id)
  await mill.send(mails, 'later', { delay: '1h' })
  clock.advance(1_000)
  await mill.send(hooks, 'b')
  clock.advance(2_000)
  const { id } = await mill.send(hooks, 'a')
  expect(await read(mill)).toMatchObject({
    lagging: [{ key: 'b' }, { id, waiting: { value: 1 }, error: null }],
  })
  expect(await gauges(mill)).toEqual([`${GAUGE}{outbox="hooks"} 2`, `${GAUGE}{outbox="mails"} 0`])
  await Promise.all(Array.from({ length: 20 }, () => mill.send(mails, 'later', { delay: '1h' })))
  expect(await read(mill, '?outbox=mails')).toMatchObject({ lagging: [], isPartial: true })
})

test('a long line hides no key, and with too many keys the list is partial but has the oldest', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  await mill.send(hooks, 'z')
  clock.advance(1_000)
  await Promise.all(Array.from({ length: 1_001 }, () => mill.send(mails, 'a')))
  await mill.send(mails, 'b')
  await Promise.all(Array.from({ length: 600 }, (_, index) => mill.send(hooks, `key ${index}`)))
  expect(await read(mill, '?outbox=mails')).toMatchObject({
    lagging: [{ waiting: { value: 1_000, exact: false } }, { key: 'b' }],
    isPartial: false,
  })
  const all = await read(mill)
  expect(all).toMatchObject({ isPartial: true })
  expect(all).toHaveProperty('lagging.length', 20)
  expect(all).toHaveProperty('lagging.0.key', 'z')
})

test('an outbox exists if a worker declares it or it has messages, and another kind is none', async () => {
  await using t = await manualSetup()
  await t.mill.send(mails, 'acme', { delay: '1h' })
  await t.mill
    .worker()
    .deliver(hooks, () => undefined)
    .handle(defineJob('report'), () => undefined)
    .start()
  const expected = { hooks: true, mails: true, report: false, hoks: false }
  for (const [name, exists] of Object.entries(expected))
    expect([name, await read(t.mill, `?outbox=${name}`)]).toMatchObject([name, { exists }])
  expect(await read(t.mill)).toMatchObject({ exists: true })
})
