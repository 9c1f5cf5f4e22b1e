import { defineJob, RateLimited, typed } from 'millrace'
import type { Mill } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../support/collect.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const SLOW = { tags: ['slow'] }
const sync = defineJob('sync', { input: typed<string>(), queue: 'sync', group: (name) => name })
const iso = (ms: number): string => new Date(NOON + ms).toISOString()
const TARGETS = [{}, { group: 'acme' }] as const

async function hold(mill: Mill, scope: 'queue' | 'group'): Promise<void> {
  await mill.enqueue(sync, 'acme')
  const [job] = await mill.claim({ kinds: [sync] })
  await job?.retry({ error: new RateLimited('1h', { scope }) })
}

/** Commits `sql` while the statement of `send` waits for its rows. */
async function race<T>(t: Setup, sql: string, send: () => Promise<T>): Promise<T> {
  const other = await t.session()
  await other.query('begin')
  await other.query(sql)
  const { pid } = (await other.query('select pg_backend_pid() as pid')).rows[0]
  const sent = send()
  const waiting = 'select from pg_stat_activity where $1 = any (pg_blocking_pids(pid))'
  await until(async () => (await t.sql.query(waiting, [pid])).rowCount === 1)
  await other.query('commit')
  return sent
}

test('of two operators who have seen the same limits, one saves', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const responses = await Promise.all(
    [t, other].map(({ mill }, index) =>
      boardOf(mill).post('api/queues/limit', {
        queue: 'sync',
        limits: { concurrency: index + 1 },
        seen: { limits: {} },
      }),
    ),
  )
  expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([200, 409]))
  const limits = { concurrency: responses.findIndex(({ status }) => status === 200) + 1 }
  expect(responses.find(({ status }) => status === 409)?.json).toMatchObject({
    error: { code: 'CONFLICT', current: { limits } },
  })
  expect(await collect(t.mill.decisions.list())).toMatchObject([{ after: limits }])
})

test.each(TARGETS)('a change that commits during the write is a conflict: %o', SLOW, async (of) => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  await hold(t.mill, 'group' in of ? 'group' : 'queue')
  const post = (route: string, body: object) => () =>
    board.post(`api/queues/${route}`, { queue: 'sync', ...of, ...body })
  const refused = { status: 409 }

  const extend = `update queue_limits set held_until = held_until + interval '1 hour'`
  const endHold = post('resume', { seen: { heldUntil: iso(3_600_000) } })
  expect(await race(t, extend, endHold)).toMatchObject(refused)

  const limit = post('limit', { limits: { concurrency: 1 }, seen: { limits: {} } })
  const override = `update queue_limits set override = '{"concurrency": 9}'`
  expect(await race(t, override, limit)).toMatchObject(refused)

  await t.mill.queues.pause('sync', of)
  const resume = post('resume', { keepHold: true, seen: { pausedSince: iso(0) } })
  const pauseAnew = `update queues set paused_at = paused_at + interval '1.0005 seconds'`
  expect((await race(t, pauseAnew, resume)).json).toMatchObject({
    error: {
      current: { pausedSince: iso(1_000), heldUntil: iso(7_200_000), limits: { concurrency: 9 } },
    },
  })
  const seen = { pausedSince: iso(1_000), heldUntil: iso(7_200_000) }
  expect((await post('resume', { seen })()).json).toMatchObject({ changed: true })
  expect((await post('resume', {})()).json).toMatchObject({ changed: false })
})

test('a call without a condition records the value that it has replaced', SLOW, async () => {
  await using t = await setup()
  const insert = `insert into queues (queue, defaults) values ('sync', '{"priority":9}')`
  await race(t, insert, () => t.mill.queues.set('sync', { priority: 1 }))
  expect(await collect(t.mill.decisions.list())).toMatchObject([
    { before: { priority: 9 }, after: { priority: 1 } },
  ])
})

test('a queue exists if it has only settings, a worker or finished jobs', SLOW, async () => {
  await using t = await setup()
  const { mill } = t
  const plain = defineJob('plain')
  await mill.queues.set('set', { priority: 1 })
  await mill.enqueue(plain, undefined, { queue: 'done' })
  const [job] = await mill.claim({ kinds: [plain], queues: ['done'] })
  await job?.complete()
  await mill
    .worker({ queues: ['served', 'ty*'] })
    .handle(plain, () => undefined)
    .start()
  await until(async () => (await mill.queues.list()).some(({ queue }) => queue === 'served'))
  const board = boardOf(mill)
  for (const queue of ['set', 'done', 'served', 'typo']) {
    const { json } = await board.get(`api/queues/exists?queue=${queue}`)
    expect([queue, json]).toMatchObject([queue, { exists: queue !== 'typo' }])
  }
})

test('the audit log has the values of a reschedule, a lock and a schedule', SLOW, async () => {
  await using t = await manualSetup()
  const { mill } = t
  const board = boardOf(mill)
  const { id } = await mill.enqueue(sync, 'acme')
  await board.post('api/jobs/reschedule', { ids: [id], at: iso(60_000), priority: 1 })
  await using lock = await mill.lock('import', { ttl: '1m' })
  await board.post('api/locks/release', { name: 'import', token: lock?.token })
  await mill.schedule('nightly', { cron: '0 2 * * *', kind: sync, input: 'acme' })
  await mill.schedules.remove('nightly')
  const { json, text } = await board.get('api/decisions')
  expect(json).toMatchObject({
    decisions: [
      { before: { kind: 'sync', cron: '0 2 * * *' } },
      { before: { owner: expect.any(String), token: lock?.token } },
      { after: { at: iso(60_000), priority: 1 } },
    ],
  })
  expect(text).not.toContain('acme')
})

test('entries without values are listed, and declared limits are recognised', SLOW, async () => {
  await using t = await setup()
  // As release 0.7.0 stores them.
  await t.sql.query(`insert into decisions (at, what, name, why, job_count) values
    (now(), 'set-queue', 'sync', 'declared limits: concurrency 5', 1), (now(), 'set-queue', 'sync', 'slow', 1)`)
  await t.mill.queues.limit('sync', { concurrency: 1 }, { why: 'declared limits: too high' })
  expect((await boardOf(t.mill).get('api/decisions')).json).toMatchObject({
    decisions: [{ detail: 'limits-set' }, { detail: 'limits-set' }, { isDeclared: true }],
  })
})

test('neither the audit log nor a conflict reveals a group without payloads', SLOW, async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(sync, 'acme')
  await t.mill.queues.limit('sync', { concurrency: 1 }, { group: 'acme' })
  const board = boardOf(t.mill, { payloads: 'never' })
  const body = { queue: 'sync', groupOf: id, limits: {}, seen: { limits: {} } }
  const responses = [
    await board.get('api/decisions'),
    await board.get('api/queues/decisions?queue=sync'),
    await board.post('api/queues/limit', body),
  ]
  expect(responses.map(({ status }) => status)).toEqual([200, 200, 409])
  for (const { text } of responses) expect(text).not.toContain('acme')
  expect((await board.get('api/decisions?name=sync%1Facme')).status).toBe(403)
  expect((await board.get('api/queues/decisions?queue=sync%1Facme')).status).toBe(403)
})
