import { describe, expect, test } from 'vitest'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { defineJob, open, typed } from '../../../src/index.ts'
import type { HookInput, JobKind, Mill } from '../../../src/index.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { countRows, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { createRole } from '../../support/roles.ts'
import { runSql } from '../../support/sql.ts'

const input = typed<unknown>()
const once = { failures: 1, crashes: 1 }
const refund = defineJob('refund', { input: typed<HookInput>(), queue: 'refunds', timeout: '9s' })
const policy = {
  retry: { ...once, backoff: { type: 'fixed', base: '5s' } },
  timeout: '1m',
  lease: '2m',
  whenDead: refund,
  whenCancelled: refund,
} as const

async function publish(mill: Mill, kind: JobKind): Promise<void> {
  const worker = mill.worker().handle(kind, () => undefined)
  await worker.start()
  await worker.stop()
}

/** What the call has stored, apart from the id, the times and the group. */
async function storedBy({ sql }: Setup, call: string): Promise<unknown> {
  const { rows: ids } = await sql.query<{ id: string }>(`select ${call} as id`)
  const { rows } = await sql.query(
    `select split_part(r.queue, E'\\x1F', 1) as queue, j.options::text, j.dedup_key, r.priority, r.lease_ms::int, r.expires_at
     from jobs j join ready r on r.job_id = j.id where j.id = $1`,
    [ids[0]?.id],
  )
  expect(rows).toHaveLength(1)
  return rows[0]
}

describe.each([
  ['enqueue', (args: string) => `enqueue(${args})`],
  ['enqueue_in_group', (args: string) => `enqueue_in_group('acme', ${args})`],
])('%s', (_name, call) => {
  test('runs a job of an at-most-once kind once, and then its hook', async () => {
    await using t = await setup()
    const charge = defineJob('charge', { retry: once, whenDead: refund })
    await publish(t.mill, charge)
    using log = notices(t.schema)
    await t.sql.query(`select ${call(`'charge'`)}`)
    await t.mill
      .worker()
      .handle(charge, () => Promise.reject(new Error('no response')))
      .run({ until: 'idle' })
    const { rows } = await t.sql.query('select kind, state from all_jobs order by kind')
    expect(rows).toEqual([
      { kind: 'charge', state: 'dead' },
      { kind: 'refund', state: 'pending' },
    ])
    expect(log.messages.join()).not.toContain('runs without')
  })

  test.each([
    ['all its options', policy],
    ['a part of its retry', { retry: { crashes: 1 } }],
    ['a value that equals the built-in default', { retry: { failures: 10 }, lease: '1m' }],
    ['no options', {}],
  ] as const)(
    'combines the defaults of the queue with a kind with %s like add_job',
    async (_, options) => {
      await using t = await setup()
      await publish(t.mill, defineJob('charge', { ...options, queue: 'pay' }))
      await t.mill.queues.set('pay', { retry: { failures: 3 }, timeout: '1h', lease: '3m' })
      await t.mill.queues.set('refunds', { retry: { failures: 7 } })
      expect(await storedBy(t, call(`'charge', queue => 'pay'`))).toEqual(
        await storedBy(t, `add_job('charge')`),
      )
    },
  )

  test.each([
    ['constant', <T>(value: T) => value],
    [
      'computed',
      <T>(value: T) =>
        () =>
          value,
    ],
  ])('takes no other %s option from the kind or the queue', async (_, declare) => {
    await using t = await setup()
    const kind = defineJob('charge', {
      input,
      retry: once,
      queue: declare('pay'),
      group: declare('shop'),
      cost: declare(3),
      priority: declare(1 as const),
      expires: declare(60_000),
      keep: declare({ dead: 1_000 }),
      dedup: declare('key'),
    })
    await publish(t.mill, kind)
    await t.mill.queues.set('default', { priority: 2, expires: '1h', keep: { completed: '1s' } })
    expect(await storedBy(t, call(`'charge'`))).toEqual({
      queue: 'default',
      options: JSON.stringify(once),
      dedup_key: null,
      priority: 5,
      lease_ms: 60_000,
      expires_at: null,
    })
  })

  test.each(['retry', 'timeout', 'lease'])(
    'refuses a kind that computes its %s',
    async (option) => {
      await using t = await setup()
      await publish(t.mill, defineJob('charge', { input, [option]: () => undefined }))
      const before = await countRows(t.sql, t.schema)
      await expect(t.sql.query(`select ${call(`'charge'`)}`)).rejects.toMatchObject({
        code: '22023',
        message: expect.stringContaining(`kind 'charge' computes ${option} from its input`),
        hint: expect.stringContaining('add_job'),
      })
      expect(await countRows(t.sql, t.schema)).toEqual(before)
      await t.sql.query(`select add_job('charge', options => '{"${option}": null}')`)
    },
  )

  test('keeps the limits of an at-most-once queue that its kind would raise', async () => {
    await using t = await setup()
    await publish(t.mill, defineJob('sms', { retry: { failures: 3, crashes: 5 } }))
    await t.mill.queues.set('once', { retry: once })
    const stored = await storedBy(t, call(`'sms', queue => 'once'`))
    expect(stored).toMatchObject({ options: JSON.stringify(once) })
  })

  test('gives a job of an unpublished kind the defaults of its queue, and its worker warns', async () => {
    await using t = await setup()
    using log = notices(t.schema)
    await t.mill.queues.set('default', { timeout: '1m' })
    expect(await storedBy(t, call(`'charge'`))).toMatchObject({
      options: '{"failures":50,"timeoutMs":60000,"backoff":{"capMs":600000}}',
    })
    await t.mill
      .worker()
      .handle(defineJob('charge', { retry: once }), () => undefined)
      .run({ until: 'idle' })
    expect(log.messages).toEqual([expect.stringContaining('it may run more than once')])
  })
})

test('a role of release 0.7.0 that may only insert jobs gets the options without a new grant', async () => {
  const namespace = createNamespace()
  await using database = await freshDatabase()
  await using owner = await sessionOn(database.url)
  await owner.execute('alter default privileges revoke execute on functions from public')
  await migrateUp(owner, namespace, { migrations: (await releasedMigrations()).slice(0, 86) })
  await using shop = await createRole(database, 'shop')
  await owner.execute(`
    grant usage on schema millrace to ${shop.name};
    grant execute on function millrace.enqueue, millrace.enqueue_in_group to ${shop.name};
    grant insert, select (id) on millrace.jobs to ${shop.name};
    grant insert on millrace.ready to ${shop.name}`)
  await migrateUp(owner, namespace, {})

  await using mill = await open(database.url, { logger: false })
  const charge = defineJob('charge', policy)
  await publish(mill, charge)
  await mill.enqueue(charge)
  await runSql(
    shop.url,
    `select millrace.enqueue('charge'), millrace.enqueue_in_group('a', 'charge')`,
  )
  const repeat = (kind: string) =>
    runSql(shop.url, `select millrace.enqueue('${kind}', id => '${'0'.repeat(26)}')`)
  for (const kind of ['charge', 'charge']) await repeat(kind)
  await expect(repeat('other')).rejects.toThrow('invalid id')
  const rows = await runSql(database.url, 'select options from millrace.jobs')
  expect(rows).toEqual([rows[0], rows[0], rows[0], rows[0]])
  await expect(runSql(shop.url, 'select from millrace.kinds')).rejects.toThrow('permission denied')
})
