import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, open, typed } from 'millrace'
import { grantRole } from '../../src/database/migrate/grants.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { freshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { sessionOn } from '../support/migrated.ts'
import { createRole } from '../support/roles.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'

const page = readFileSync(new URL('../../docs/guide/sql.md', import.meta.url), 'utf8')
const slow = { tags: ['slow'] }
const DENIED = { code: '42501' }

function blockWith(text: string): string {
  const block = page.match(/(?<=```sql example\n)[^`]+/g)?.find((each) => each.includes(text))
  if (block === undefined) throw new Error(`the page has no block with ${text}`)
  return block
}

const ship = defineJob('ship', { input: typed<{ order: number }>(), queue: 'shipping' })
const reindex = defineJob('reindex', {
  input: typed<{ id: number; name: string }>(),
  queue: 'search',
  dedup: { key: ({ id }) => String(id) },
})
const order = defineJob('order', { signals: { paid: typed<{ cents: number }>() } })
const updates = defineOutbox('updates', {
  message: typed<number>(),
  key: (n) => String(n),
  onDead: 'continue',
})

/** A worker whose queues `shipping` and `search` are paused, the application's role, and a role without privileges. */
async function setup() {
  const database = await freshDatabase(DEFAULT_TEMPLATE)
  const mill = await open(database.url, { logger: false })
  const [app, outsider] = [await createRole(database, 'app'), await createRole(database, 'shop')]
  await using owner = await sessionOn(database.url)
  await grantRole(owner, createNamespace(), app.name)
  await owner.execute(
    `grant create on database ${database.name} to ${app.name}; grant create on schema public to ${app.name}`,
  )
  for (const queue of ['shipping', 'search']) await mill.queues.pause(queue)
  const received: unknown[] = []
  await mill
    .worker({ grace: 0 })
    .handle(ship, () => undefined)
    .handle(reindex, () => undefined)
    .handle(order, async (_input, run) => {
      received.push(await run.waitFor('paid'))
      await run.call(ship, { order: 7 })
    })
    .deliver(updates, (n) => void received.push(n))
    .start()
  return {
    mill,
    app,
    outsider,
    received,
    jobs: () =>
      runSql(app.url, 'select queue, state, payload from millrace.all_jobs order by payload::text'),
    async [Symbol.asyncDispose]() {
      await mill.close()
      for (const role of [outsider, app]) await role[Symbol.asyncDispose]()
      await database.drop()
    },
  }
}

test(
  'the trigger and the cron query keep one job per product, with its committed name',
  slow,
  async () => {
    await using t = await setup()
    await runSql(
      t.app.url,
      `create table products (id int, name text); grant all on products to ${t.outsider.name}; ${blockWith('create trigger')}`,
    )
    await runSql(t.outsider.url, "insert into products values (1, 'cup'), (2, 'pot')")
    await runSql(t.outsider.url, "update products set name = 'mug' where id = 1")
    await runSql(t.outsider.url, "begin; update products set name = 'undone'; rollback")
    const expected = [
      { queue: 'search', state: 'pending', payload: { id: 1, name: 'mug' } },
      { queue: 'search', state: 'pending', payload: { id: 2, name: 'pot' } },
    ]
    expect(await t.jobs()).toEqual(expected)
    expect(await runSql(t.app.url, blockWith('cron.schedule').split('$$')[1] ?? '')).toHaveLength(2)
    expect(await t.jobs()).toEqual(expected)
  },
)

test(
  'the trigger works before its kind is published, and through a deploy that follows its SQL',
  slow,
  async () => {
    await using t = await setup()
    const trigger = blockWith('for each row')
      .replace("'reindex'", "'index'")
      .replaceAll('create ', 'create or replace ')
    const argument = /`(group_name => .+?)`/.exec(page)?.[1]
    const input = typed<{ id: number }>()
    const write = (id: number) => runSql(t.app.url, `insert into products values (${id}, 'cup')`)
    await runSql(t.app.url, `create table products (id int, name text); ${trigger}`)
    await write(1)
    const old = t.mill
      .worker()
      .handle(defineJob('index', { input, queue: 'search' }), () => undefined)
    await old.start()
    await runSql(t.app.url, trigger.replace('queue =>', `${argument}, queue =>`))
    await write(2)
    await old.stop()
    const grouped = defineJob('index', { input, queue: 'search', group: ({ id }) => String(id) })
    await t.mill
      .worker()
      .handle(grouped, () => undefined)
      .start()
    await write(3)
    expect(await t.jobs()).toMatchObject([1, 2, 3].map((id) => ({ payload: { id } })))

    await runSql(t.app.url, trigger)
    await expect(write(4)).rejects.toThrow('computes group')
  },
)

test('the wrapper can be created in a database without Millrace', slow, async () => {
  await using database = await freshDatabase()
  await runSql(database.url, blockWith('create role').replaceAll(/^.*storefront.*$/gm, ''))
  expect(await runSql(database.url, "select from pg_proc where proname = 'ship'")).toHaveLength(1)
})

test('the role enqueues one kind and reads nothing', slow, async () => {
  await using t = await setup()
  const recipe = blockWith('create role').replace('create role storefront login;', '')
  await runSql(t.app.url, recipe.replaceAll('storefront', t.outsider.name))
  await runSql(t.outsider.url, 'select jobs_api.ship(7)')
  expect(await t.jobs()).toEqual([{ queue: 'shipping', state: 'pending', payload: { order: 7 } }])
  for (const text of [
    'select from millrace.all_jobs',
    'select from millrace.kinds',
    "select millrace.add_job('order')",
    "select millrace.enqueue('order')",
    "select millrace.cancel_job('')",
    blockWith('send_signal'),
  ]) {
    await expect(runSql(t.outsider.url, text)).rejects.toMatchObject(DENIED)
  }
  expect(
    await runSql(
      t.app.url,
      "select has_function_privilege('public', 'jobs_api.ship(int)', 'execute') as may",
    ),
  ).toEqual([{ may: false }])
})

test(
  'a wrapper lets that role signal, cancel and send, including the work at the commit',
  slow,
  async () => {
    await using t = await setup()
    async function runWrapped(text: string): Promise<void> {
      await runSql(
        t.app.url,
        `create or replace function wrapped() returns void language sql security definer
       set search_path = pg_catalog, pg_temp as $$ ${text} $$`,
      )
      await runSql(t.outsider.url, 'select wrapped()')
    }
    const { id } = await t.mill.enqueue(order, undefined, {
      dedup: { key: 'order 7', scope: 'pending' },
    })
    await runSql(t.app.url, `create table orders as select 7 as id, '${id}' as job_id`)
    await runWrapped(blockWith('send_signal'))
    await until(async () => (await t.jobs()).length === 2)
    await runWrapped(blockWith('cancel_job'))
    await until(async () => (await t.jobs()).every(({ state }) => state === 'cancelled'))
    await runWrapped("select millrace.add_job('updates', '1', dedup_key => '1')")
    await until(() => t.received.length === 2)
    expect(t.received).toEqual([{ cents: 1200 }, 1])
  },
)

test('the functions that run as their owner give a role no access', slow, async () => {
  await using t = await setup()
  const definers = await runSql(
    t.app.url,
    `select proname, proconfig[1] as setting from pg_proc
    where prosecdef and has_function_privilege('public', oid, 'execute') order by 1`,
  )
  const names = ['finish_cancels', 'line_up_message']
  expect(definers).toEqual(
    ['check_id_kind', ...names, 'published_policy', 'send_hint'].map((proname) => ({
      proname,
      setting: 'search_path=pg_catalog, pg_temp',
    })),
  )
  for (const name of names) {
    await expect(runSql(t.app.url, `select millrace.${name}()`)).rejects.toThrow('as triggers')
    await runSql(
      t.app.url,
      `create temp table own (like millrace.outbox_line);
      create trigger own before insert on own for each row execute function millrace.${name}();
      insert into own (job_id, kind, key, due_at, halts) values ('1', 'updates', '1', now(), false)`,
    )
  }
  expect(await runSql(t.app.url, 'select from millrace.outbox_line')).toEqual([])
})
