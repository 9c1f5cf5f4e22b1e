import { expect, test } from 'vitest'
import { migrations, open, WrongEnvironmentError } from '../../../src/index.ts'
import type { OpenOptions } from '../../../src/index.ts'
import { freshDatabase } from '../../support/database.ts'
import { schemaOf, TEMPLATE } from '../../support/migrated-template.ts'
import { runSql } from '../../support/sql.ts'

const schema = schemaOf(1)

/** Opens a client and closes it. @returns the error if it was rejected. */
async function openError(url: string, options: OpenOptions): Promise<unknown> {
  try {
    await (await open(url, { schema, logger: false, ...options })).close()
    return null
  } catch (error) {
    return error
  }
}

test(
  'the first client that names its environment labels the data, and a client of another environment is rejected',
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase(TEMPLATE)
    const { url } = database

    expect(await openError(url, {})).toBeNull()
    expect(await openError(url, { environment: 'production' })).toBeNull()
    expect(await openError(url, { environment: 'production' })).toBeNull()

    const error = await openError(url, { environment: 'staging' })
    expect(error).toBeInstanceOf(WrongEnvironmentError)
    expect(error).toMatchObject({
      environment: 'staging',
      labels: ['production'],
      message: expect.stringMatching(
        /"production", but this client's environment is "staging".* npx --no-install millrace migrate label staging --schema t_1$/,
      ),
    })
    // Not even the migrations run.
    expect(await openError(url, { environment: 'staging', migrate: 'auto' })).toEqual(error)
    // A program that names no environment still works.
    expect(await openError(url, {})).toBeNull()
  },
)

test(
  'a copy of production is rejected until it is relabelled; a restored backup is not',
  { tags: ['slow'] },
  async () => {
    await using production = await freshDatabase(TEMPLATE)
    expect(await openError(production.url, { environment: 'production' })).toBeNull()
    await using copy = await freshDatabase(production.name)

    expect(await openError(copy.url, { environment: 'production' })).toBeNull()
    expect(await openError(copy.url, { environment: 'staging' })).toMatchObject({
      code: 'WRONG_ENVIRONMENT',
    })
    await using tables = migrations(copy.url, { schema })
    const relabelled = { environment: 'staging', former: ['production'] }
    expect(await tables.label('staging', { dryRun: true })).toEqual(relabelled)
    expect(await tables.label('staging')).toEqual(relabelled)
    expect(await tables.label('staging')).toEqual({ environment: 'staging', former: [] })
    expect(await tables.status()).toMatchObject({ environments: ['staging'], problems: [] })

    expect(await openError(copy.url, { environment: 'staging' })).toBeNull()
    expect(await openError(copy.url, { environment: 'production' })).toMatchObject({
      labels: ['staging'],
    })
  },
)

test('production data that was copied into the staging database is rejected there', async () => {
  await using staging = await freshDatabase(TEMPLATE)
  expect(await openError(staging.url, { environment: 'staging' })).toBeNull()
  await runSql(staging.url, `insert into ${schema}.environments values ('production', now())`)

  expect(await openError(staging.url, { environment: 'staging' })).toMatchObject({
    message: expect.stringContaining('belongs to environment "production" and "staging"'),
  })
})

test(
  'if clients of two environments open first at the same time, only those of one succeed',
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase(TEMPLATE)
    const names = ['blue', 'green', 'blue', 'green']

    const errors = await Promise.all(
      names.map((environment) => openError(database.url, { environment })),
    )

    const [label] = await runSql(database.url, `select name from ${schema}.environments`)
    expect(errors.map((error) => error === null)).toEqual(
      names.map((name) => name === label?.['name']),
    )
  },
)

test(
  'a role with the grants of an earlier release works, and a warning says which grant the label needs',
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase(TEMPLATE)
    const role = `app_${database.name}`
    await runSql(database.url, `create role ${role} login`)
    await using tables = migrations(database.url, { schema })
    await tables.grants(role)
    await runSql(database.url, `revoke all on ${schema}.environments from ${role}`)
    const url = new URL(database.url)
    url.username = role

    expect(await openError(url.href, {})).toBeNull()
    expect(await openError(url.href, { environment: 'production' })).toMatchObject({
      problems: [
        { command: `npx --no-install millrace migrate grants --role ${role} --schema ${schema}` },
      ],
    })
    await using seen = migrations(url.href, { schema })
    expect(await seen.status()).toMatchObject({ environments: [], problems: [] })
    await tables.grants(role)
    expect(await openError(url.href, { environment: 'production' })).toBeNull()
    expect(await seen.status()).toMatchObject({ environments: ['production'] })
    await seen.close()

    await runSql(database.url, `drop owned by ${role}; drop role ${role}`)
  },
)

test('a read-only client opens data without a label, and does not label it', async () => {
  await using database = await freshDatabase(TEMPLATE)
  await runSql(
    database.url,
    `alter database ${database.name} set default_transaction_read_only = on`,
  )

  expect(await openError(database.url, { environment: 'production' })).toBeNull()
  expect(await runSql(database.url, `select name from ${schema}.environments`)).toEqual([])
})
