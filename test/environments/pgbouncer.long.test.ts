import { randomUUID } from 'node:crypto'
import postgres from 'postgres'
import { expect, test } from 'vitest'
import { defineJob, migrations, open, typed, verify } from 'millrace'
import type { FollowEvent } from 'millrace'
import { freshDatabase } from '../support/database.ts'
import { pgBouncerVersion, startPgBouncer } from '../support/pgbouncer.ts'
import type { PgBouncerOptions } from '../support/pgbouncer.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { warningsInto } from '../support/warnings.ts'
import { UNUSUAL_SETTINGS } from './unusual-settings.ts'
import { onlyInFullMatrix } from './full-matrix.ts'
import { checkAllFeatures } from './features/all.ts'
import { serverEnvironment } from './server-environment.ts'

const version = pgBouncerVersion()
if (version === undefined) {
  process.stdout.write('PgBouncer is not installed: its tests are skipped (Debian: pgbouncer)\n')
}
const keepsPrepared = version !== undefined && (version[0] > 1 || version[1] >= 21)

const WITH_PREPARED_STATEMENTS: PgBouncerOptions = {
  mode: 'transaction',
  settings: { max_prepared_statements: '200' },
}

type Pooler = readonly [what: string, options: PgBouncerOptions]

const POOLERS: readonly Pooler[] = [
  ['in transaction mode', { mode: 'transaction' }],
  // In session mode each connection of a client keeps one server connection.
  ['in session mode', { mode: 'session', settings: { default_pool_size: '60' } }],
  ...(keepsPrepared ? [['that keeps prepared statements', WITH_PREPARED_STATEMENTS] as const] : []),
  ...onlyInFullMatrix<Pooler>([
    [
      'that ignores our settings',
      { mode: 'transaction', settings: { ignore_startup_parameters: 'options' } },
    ],
    ['with two connections for all', { mode: 'transaction', settings: { default_pool_size: '2' } }],
  ]),
]

test.skipIf(version === undefined).each(POOLERS)(
  'every feature works through PgBouncer %s',
  async (_what, options) => {
    await using database = await freshDatabase()
    await using pooler = await startPgBouncer(database.url, options)
    const hasNotifications = options.mode === 'session'
    const environment = {
      url: pooler.url,
      direct: database.url,
      hasNotifications,
      migrate: 'auto',
    } as const
    await checkAllFeatures(serverEnvironment(environment))
    expect((await verify(pooler.url)).disagreements).toEqual([])
  },
)

test.skipIf(!keepsPrepared)(
  'in the set-up of the guide, workers listen and prepare their claims',
  async () => {
    await using database = await freshDatabase()
    const settings = { ...WITH_PREPARED_STATEMENTS.settings, default_pool_size: '1' }
    await (await open(database.url, { migrate: 'auto', logger: false })).close()
    await using pooler = await startPgBouncer(database.url, { mode: 'transaction', settings })
    const warnings: string[] = []
    await using web = await open(pooler.url, { logger: warningsInto(warnings) })
    await using mill = await open(pooler.url, {
      listenUrl: database.url,
      logger: warningsInto(warnings),
    })
    await using listener = mill.listen('news')
    await listener.ready()
    const mail = defineJob('mail')
    let runs = 0
    await mill
      .worker()
      .handle(mail, () => void (runs += 1))
      .start()
    for (let count = 1; count <= 10; count += 1) {
      await web.enqueue(mail, undefined, { group: `user-${count}` })
      await until(() => runs === count)
    }
    const claims = `select from pg_prepared_statements where statement ~ 'insert into \\S+leases' and generic_plans > 0`
    expect(await runSql(pooler.url, claims)).not.toHaveLength(0)
    expect(warnings).toEqual([])
  },
)

test.skipIf(version === undefined)(
  'every feature works through PgBouncer with postgres.js and a role with unusual settings',
  async () => {
    await using database = await freshDatabase()
    const role = `odd_${randomUUID().replaceAll('-', '')}`
    await runSql(database.url, `create role ${role} login superuser`)
    await runSql(
      database.url,
      UNUSUAL_SETTINGS.map((each) => `alter role ${role} set ${each};`).join('\n'),
    )
    const options = { mode: 'transaction', roles: [role] } as const
    await using pooler = await startPgBouncer(database.url, options)
    const url = new URL(pooler.url)
    url.username = role
    const sql = postgres(url.href, { onnotice: () => {}, max: 1 })
    const environment = {
      database: sql,
      url: url.href,
      direct: database.url,
      hasNotifications: false,
    } as const
    try {
      await checkAllFeatures(serverEnvironment({ ...environment, migrate: 'auto' }))
    } finally {
      await sql.end()
      await runSql(database.url, `drop owned by ${role} cascade; drop role ${role}`)
    }
    expect.assertions(0)
  },
)

test.skipIf(version === undefined)(
  'behind PgBouncer a client logs once that it gets no notifications, and channels fail with that error',
  async () => {
    await using database = await freshDatabase()
    await using pooler = await startPgBouncer(database.url, { mode: 'transaction' })
    const warnings: string[] = []
    await using mill = await open(pooler.url, { migrate: 'auto', logger: warningsInto(warnings) })
    await using worker = mill.worker().handle(defineJob('idle'), () => undefined)
    await worker.start()
    await using listener = mill.listen('news')
    await expect(listener.ready()).rejects.toThrow(
      /behind a pooler.*Connect directly to the server/,
    )
    await until(() => warnings.length > 0)
    await worker.stop()
    expect(warnings).toEqual([expect.stringMatching(/listenUrl.*found by polling\.$/)])
  },
)

test.skipIf(version === undefined)(
  'through PgBouncer in transaction mode a reader gets live chunks, a reset and the end, and resumes',
  async () => {
    await using database = await freshDatabase()
    await using pooler = await startPgBouncer(database.url, {
      mode: 'transaction',
      settings: { default_pool_size: '2' },
    })
    await using writer = await open(pooler.url, { migrate: 'auto', logger: false })
    await using reader = await open(pooler.url, { logger: false })
    const answer = defineJob('answer', {
      output: typed<number>(),
      retry: { backoff: { type: 'fixed', base: '1ms' } },
    })
    const events: FollowEvent<number>[] = []
    await using worker = writer.worker().handle(answer, async (_input, run) => {
      await run.step('write', async () => {
        run.emit(run.number)
        await until(() => events.some((each) => each.type === 'data' && each.data === run.number))
        if (run.number === 1) throw new Error('the model is overloaded')
      })
    })
    const { id } = await writer.enqueue(answer)
    await worker.start()
    for await (const event of reader.jobs.follow(answer, id)) events.push(event)
    const expected = [{ data: 1 }, { type: 'reset', from: 0 }, { data: 2 }, { state: 'completed' }]
    expect(events).toMatchObject(expected)

    const resumed = []
    const after = events[0]?.cursor
    for await (const event of reader.jobs.follow(answer, id, { after })) resumed.push(event)
    expect(resumed).toMatchObject(expected.slice(1))
  },
)

test.skipIf(version === undefined)(
  'migrations and the environment label work through a pooler that forgets prepared statements',
  async () => {
    await using database = await freshDatabase()
    // As on a busy pooler, where each transaction gets another server connection.
    const settings = { server_reset_query_always: '1' }
    await using pooler = await startPgBouncer(database.url, { mode: 'transaction', settings })
    await using migrator = migrations(pooler.url)
    await migrator.up()
    await migrator.up()
    const options = { schema: 'other', migrate: 'auto', environment: 'staging' } as const
    await using _ = await open(pooler.url, { ...options, logger: false })

    expect((await verify(database.url)).disagreements).toEqual([])
    await expect(open(database.url, { ...options, environment: 'production' })).rejects.toThrow(
      'staging',
    )
  },
)
