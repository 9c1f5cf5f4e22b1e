// @module-tag slow
import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { defineJob, migrations, open, typed } from '../../src/index.ts'
import type { Logger } from '../../src/index.ts'
import { databaseUrl, postgresUrl } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

async function databaseIn(encoding: string) {
  const server = await postgresUrl()
  const name = `test_${randomUUID().replaceAll('-', '')}`
  const statement = `create database ${name} encoding '${encoding}' locale 'C' template template0`
  await runSql(server, statement)
  return {
    url: databaseUrl(server, name),
    name,
    async [Symbol.asyncDispose]() {
      await runSql(server, `drop database ${name} with (force)`)
    },
  }
}

const greet = defineJob('grüße 👋', { input: typed<string>(), result: typed<string>() })

test.each(['LATIN1', 'EUC_JP'])(
  'a database with encoding %s is rejected, with the command that creates one in UTF-8',
  async (encoding) => {
    await using database = await databaseIn(encoding)
    const expectedError = {
      code: 'NOT_MIGRATED',
      problems: [
        {
          code: 'encoding',
          what: expect.stringContaining(`has encoding ${encoding}`),
          command: `create database "${database.name}_utf8" encoding 'UTF8' locale 'C' template template0`,
        },
      ],
    }

    await using tables = migrations(database.url)
    await expect(tables.up()).rejects.toMatchObject(expectedError)
    for (const migrate of ['check', 'auto'] as const)
      await expect(open(database.url, { migrate, logger: false })).rejects.toMatchObject(
        expectedError,
      )
    const statement = "select from pg_namespace where nspname = 'millrace'"
    expect(await runSql(database.url, statement)).toEqual([])
  },
)

test('tables that an earlier release created in such a database still work, with a warning', async () => {
  await using database = await databaseIn('UTF8')
  await using tables = migrations(database.url)
  await tables.up()
  // The tables that an earlier release would have created there. All their text fits LATIN1.
  await runSql(
    await postgresUrl(),
    `update pg_database set encoding = pg_char_to_encoding('LATIN1') where datname = '${database.name}'`,
  )
  const warnings: string[] = []
  const logger: Logger = {
    error: () => undefined,
    warn: (_facts, message) => void warnings.push(message),
    info: () => undefined,
    debug: () => undefined,
  }

  await using mill = await open(database.url, { logger })

  expect(warnings).toEqual([expect.stringContaining('has encoding LATIN1')])
  const plain = defineJob('plain')
  const worker = mill.worker().handle(plain, () => undefined)
  await worker.start()
  expect(await mill.jobs.wait((await mill.enqueue(plain)).id)).toMatchObject({
    state: 'completed',
  })
  expect((await tables.up()).applied).toEqual([])
})

test('a database with encoding SQL_ASCII keeps every string unchanged', async () => {
  await using database = await databaseIn('SQL_ASCII')
  await using mill = await open(database.url, { migrate: 'auto', logger: false })
  const worker = mill.worker().handle(greet, (input, run) => {
    run.note(`👋 ${input}`)
    return `${input} 世界`
  })
  await worker.start()

  const { id } = await mill.enqueue(greet, 'Grüße', { dedup: 'ключ' })
  await mill.jobs.wait(id)

  expect(await mill.jobs.get(greet, id)).toMatchObject({
    kind: 'grüße 👋',
    input: 'Grüße',
    note: '👋 Grüße',
    result: 'Grüße 世界',
  })
})

test('the SQL functions work with encoding SQL_ASCII', async () => {
  await using database = await databaseIn('SQL_ASCII')
  await using mill = await open(database.url, { migrate: 'auto', logger: false })
  await mill
    .worker({ queues: ['unused'] })
    .handle(greet, String)
    .start()
  const { id } = await mill.enqueue(greet, 'a', { dedup: 'ключ' })
  await runSql(
    database.url,
    `select millrace.add_job('grüße 👋', '"世界"', dedup_key => 'ключ', queue => 'é', group_name => 'é');
    select millrace.cancel_job('${id}', why => repeat('é', 600));
    select millrace.send_signal('é', 'é👋', job_id => millrace.add_job('é', queue => 'é'), signal_id => '1')`,
  )
  expect(await mill.jobs.get(id)).toMatchObject({ input: '世界', state: 'cancelled' })
  expect(
    await runSql(database.url, 'select why, key from millrace.finished, millrace.signals'),
  ).toEqual([{ why: `${'é'.repeat(492)}… [truncated]`, key: 'id:3:é👋:1' }])
})
