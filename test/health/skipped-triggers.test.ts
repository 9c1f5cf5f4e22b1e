// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineJob, defineOutbox, GiveUp, typed } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const posts = defineOutbox("Ada's posts", {
  message: typed<number>(),
  key: () => 'ada',
  onDead: 'continue',
})
const plain = defineJob('plain')
const undo = defineJob('undo', { input: typed<unknown>() })
const order = defineJob('order', { whenDead: undo, whenCancelled: undo })

async function findingsOf({ mill }: Setup) {
  const { findings } = await mill.health.diagnose()
  return findings.filter(({ code }) => code === 'schema-differs')
}

async function deliver({ mill }: Setup, count: number) {
  const delivered: number[] = []
  await mill
    .worker()
    .deliver(posts, (number) => void delivered.push(number))
    .start()
  await until(() => delivered.length >= count)
  return delivered
}

describe.each([
  ['set session_replication_role = replica', 'set local session_replication_role = origin'],
  [
    ['outbox_inbox', 'finished', 'deferred_cancels']
      .map((table) => `alter table ${table} disable trigger all`)
      .join('; '),
    'enable trigger',
  ],
])('after %s', (skip, fix) => {
  test('send is rejected with the fix, and an enqueue works', async () => {
    await using t = await setup()
    await t.sql.query(skip)
    await t.sql.query('begin')
    await expect(t.mill.in(t.sql).send(posts, 1)).rejects.toThrow(fix)
    await t.sql.query('rollback; begin')
    await t.mill.in(t.sql).enqueue(plain)
    await t.sql.query('commit')
    await using reopened = await setup({ schema: t.schema })
    expect(await reopened.mill.jobs.count()).toMatchObject({ value: 1 })
  })

  test('cancel_job is rejected only if it needs a trigger', async () => {
    await using t = await setup()
    const running = await t.mill.enqueue(plain)
    await t.mill.claim({ kinds: [plain] })
    const [pending, hooked] = [await t.mill.enqueue(plain), await t.mill.enqueue(order)]
    await t.sql.query(skip)
    const cancel = ({ id }: { id: string }) => t.sql.query('select cancel_job($1) as done', [id])
    await expect(cancel(running)).rejects.toThrow(fix)
    await expect(cancel(hooked)).rejects.toThrow(fix)
    expect((await cancel(pending)).rows).toEqual([{ done: true }])
  })
})

test('a message that has its position is retried without the trigger', async () => {
  await using t = await setup()
  const { id } = await t.mill.send(posts, 1)
  await t.mill.send(posts, 2)
  await t.mill.jobs.cancel(id)
  await t.sql.query('alter table outbox_inbox disable trigger all')
  await t.mill.jobs.retry(id)
  expect(await deliver(t, 2)).toEqual([1, 2])
})

test("the doctor's statements enable the trigger, and enqueue each skipped hook once", async () => {
  await using t = await setup()
  const cancelled = async (kind: typeof order) => {
    const { id } = await t.mill.enqueue(kind)
    await t.mill.jobs.cancel(id)
    return id
  }
  await cancelled(defineJob('order'))
  await t.mill.jobs.applyOptions(order, { state: 'cancelled' })
  const ids = [await cancelled(order)]
  expect(await findingsOf(t)).toEqual([])

  await t.sql.query('alter table finished disable trigger all')
  ids.push(await cancelled(order))
  const { id } = await t.mill.enqueue(order)
  await t.mill
    .worker()
    .handle(order, () => Promise.reject(new GiveUp('declined')))
    .start()
  await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
  const findings = await findingsOf(t)
  expect(findings.map(({ subject }) => subject)).toEqual(['finished', 'order'])
  const [enable = '', repair = ''] = findings.map(({ cure }) => cure)
  await expect(t.sql.query(repair)).rejects.toThrow('enable trigger')
  await t.sql.query(enable)
  const other = await t.session()
  await Promise.all([t.sql.query(repair), other.query(repair)])
  const { rows } = await t.sql.query(
    `select payload ->> 'id' as id from jobs where kind = 'undo' order by 1`,
  )
  expect(rows.map((row) => row.id)).toEqual([...ids, id])
  expect(await findingsOf(t)).toEqual([])
})

test("the doctor's statement puts stranded messages between the others", async () => {
  await using t = await setup()
  for (const number of [1, 2, 3, 4, 5]) await t.mill.send(posts, number)
  await t.sql.query(`
    delete from outbox_inbox;
    delete from outbox_line where job_id in (select id from jobs where payload::text in ('1', '3', '4'))`)
  const [finding] = await findingsOf(t)
  expect(finding).toMatchObject({ subject: "Ada's posts", level: 'error' })
  for (const count of [3, 0])
    expect((await t.sql.query(finding?.cure ?? '')).rows).toEqual([{ repair_outbox: count }])
  await t.mill.send(posts, 6)
  expect(await deliver(t, 6)).toEqual([1, 2, 3, 4, 5, 6])
  expect(await findingsOf(t)).toEqual([])
})

test('the doctor reports a role whose sessions skip triggers', async () => {
  await using t = await setup()
  const url = new URL(t.url)
  url.username = `loader_${t.schema}`
  await t.sql.query(`create role ${url.username} superuser login`)
  await t.sql.query(`alter role ${url.username} set session_replication_role = replica`)
  await using loader = await setup({ schema: t.schema, database: url.href })
  expect(await findingsOf(loader)).toMatchObject([{ subject: url.username }])
})
