import { expect, test } from 'vitest'
import type { OverviewResponse } from '../../src/dashboard/api-types/overview.ts'
import { defineJob, defineStream, GiveUp, typed } from '../../src/index.ts'
import { dashboard } from '../../src/dashboard/index.ts'
import { freshMember, setupFleet } from '../fleet/setup.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import { insertCounts } from '../support/minute-counts.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const MINUTE_MS = 60_000

test('the drain time and the note about a limit leave out a paused group', async () => {
  await using t = await manualSetup()
  const sync = defineJob('sync', {
    input: typed<string>(),
    queue: 'sync',
    group: (tenant) => tenant,
    limits: { rate: { limit: 1, per: '1s' } },
  })
  await t.mill.enqueueMany(
    sync,
    Array.from({ length: 75 }, () => 'paused'),
  )
  await t.mill.queues.pause('sync', { group: 'paused' })
  await t.mill.enqueueMany(
    sync,
    Array.from({ length: 26 }, () => 'open'),
  )
  await t.mill
    .worker()
    .handle(sync, () => undefined)
    .start()
  await until(async () => (await t.mill.jobs.count({ state: 'completed' })).value === 1)
  await t.sql.query(`update ready set due_at = due_at - interval '10 minutes'`)
  await insertCounts(t.sql, NOON, [{ kind: 'sync', queue: 'sync', ago: [0, 0], completed: 5 }])
  const board = boardOf(t.mill)
  const overview: OverviewResponse = JSON.parse((await board.get('api/overview')).text)
  expect(overview.queues).toMatchObject([{ drainTime: { ms: 5 * MINUTE_MS, exact: true } }])
  expect((await board.get('api/queues/backlog?queue=sync')).json).toMatchObject({
    backlog: { due: 25, drainsAt: new Date(NOON + 5 * MINUTE_MS).toISOString() },
  })
  expect(overview.notes).toMatchObject([
    { state: 'group-paused' },
    { state: 'limit', kinds: [{ kind: 'sync', jobs: { value: 25, exact: true } }] },
  ])
})

test('a callMany that has thrown shows only the counts of its children', async () => {
  await using t = await setup()
  const child = defineJob('child', { input: typed<boolean>() })
  const parent = defineJob('parent')
  const { id } = await t.mill.enqueue(parent)
  await t.mill
    .worker()
    .handle(child, (dies) => (dies ? Promise.reject(new GiveUp('no')) : undefined))
    .handle(parent, async (_input, run) => void (await run.callMany(child, [true, false])))
    .start()
  await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
  const { items } = JSON.parse((await boardOf(t.mill).get(`api/jobs/${id}/steps`)).text)
  expect(items[0].children.ended).toEqual({ completed: 1, dead: 1, cancelled: 0 })
})

test('the list of streams marks the consumers that the overview reports, and no others', async () => {
  await using t = await manualSetup()
  const sales = defineStream('sales', { data: typed<number>() })
  await t.mill.publishMany(sales, [{ data: 1 }, { data: 2 }])
  await t.mill.streams.read(sales)
  await t.mill.streams.save(sales, 'current', 2)
  await t.mill.streams.save(sales, 'stuck', 1)
  await t.sql.query(`
    update consumers set holder = 'host:1', lease_ends_at = '2100-01-01';
    update events set published_at = published_at - interval '1 hour'`)
  const board = boardOf(t.mill)
  await board.get('api/overview')
  t.clock.advance(2 * MINUTE_MS)
  expect((await board.get('api/streams')).json).toMatchObject({
    streams: [
      {
        consumers: [
          { as: 'current', rule: null },
          { as: 'stuck', rule: 'consumer-stuck' },
        ],
      },
    ],
  })
  expect((await board.get('api/overview')).json).toMatchObject({
    attention: [{ rule: 'consumer-stuck' }],
  })
})

test('the list of members has the notes of each overview', { tags: ['slow'] }, async () => {
  const members = { acme: await freshMember(), globex: await freshMember() }
  const fleet = await setupFleet({ members: () => members })
  const globex = await fleet.get('globex')
  await globex.queues.pause('mail')
  await globex.enqueue(defineJob('welcome', { queue: 'mail' }))
  const board = dashboard(fleet, { access: () => 'view' })
  const get = async (route: string) =>
    JSON.parse(await (await board.fetch(new Request(`http://dashboard.test/api/${route}`))).text())
  const notes = [{ state: 'paused', queue: 'mail' }]
  expect(await get('overview?member=globex')).toMatchObject({ notes })
  await expect
    .poll(() => get('members'))
    .toMatchObject({
      members: [
        { name: 'globex', status: 'ok', notes },
        { name: 'acme', status: 'ok', notes: [] },
      ],
    })
})
