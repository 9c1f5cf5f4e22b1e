import { expect, test } from 'vitest'
import { open } from 'millrace'
import { freshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'
import { onlyInFullMatrix } from './full-matrix.ts'
import { checkAllFeatures } from './features/all.ts'
import { serverEnvironment } from './server-environment.ts'
import { UNUSUAL_NAMES } from './unusual-names.ts'
import type { Name } from './unusual-names.ts'

const NAMES: readonly Name[] = [
  ...UNUSUAL_NAMES,
  ...onlyInFullMatrix<Name>([
    ["it's $body$ \\ {{schema}} millrace.jobs", '$1 %s `x`'],
    ['public', 'pg_'],
    ['public', ''],
    ['\n\t"; */ --', "'"],
  ]),
]

test('every feature works at once in namespaces with all kinds of names in one database', async () => {
  await using database = await freshDatabase()
  const environment = { url: database.url, migrate: 'auto' } as const
  // Two at a time, whose names are alike.
  for (let first = 0; first < NAMES.length; first += 2) {
    const two = NAMES.slice(first, first + 2)
    await Promise.all(
      two.map(([schema, prefix]) =>
        checkAllFeatures(serverEnvironment({ ...environment, schema, prefix })),
      ),
    )
  }

  const counts = await Promise.all(
    NAMES.map(async ([schema, prefix]) => {
      await using mill = await open(database.url, { schema, prefix, logger: false })
      const { queues } = await mill.jobs.stats()
      return queues.map(({ kind }) => kind).toSorted()
    }),
  )
  // All of them have the same kinds.
  for (const each of counts) expect(each).toEqual(counts[0])
  const [row] = await runSql(
    database.url,
    `select count(*)::int as tables from pg_tables where schemaname = 'millrace'`,
  )
  expect(row).toEqual({ tables: 0 })
})
