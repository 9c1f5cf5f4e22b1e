// @module-tag slow
import { expect, test } from 'vitest'
import { migrations, statements } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

test('statements lists all names, and needs no database', async () => {
  const { code, out, err } = await millrace(['statements'])

  expect({ code, err }).toEqual({ code: 0, err: '' })
  expect(out.trimEnd().split('\n')).toEqual(statements().map(({ name }) => name))
})

test('the printed SQL runs in psql unchanged, in the schema that was named', async () => {
  await using database = await freshDatabase()
  await using tables = migrations(database.url, { schema: 'work', prefix: 'my_' })
  await tables.up()

  const { out } = await millrace(['statements', 'pause_queue', '-s', 'work', '-p', 'my_'])
  expect(out).toMatch(/^-- \$1 queue, \$2 now, \$3 by, \$4 why\nprepare pause_queue as\n/)
  expect(out).toContain('insert into "work"."my_queues"')
  await runSql(
    database.url,
    `${out}execute pause_queue ('mail', '2030-01-01T00:00:00Z', 'ada', null)`,
  )

  const list = await millrace(['statements', 'read_queues', '-s', 'work', '-p', 'my_'])
  expect(await runSql(database.url, list.out)).toMatchObject([{ queue: 'mail' }])
})

test('statements --json prints one line per statement, or one document for a single statement', async () => {
  const all = await millrace(['statements', '--json'])
  const one = await millrace(['statements', 'claim_jobs', '--json'])

  const lines = all.out.trimEnd().split('\n')
  expect(lines.map((line) => JSON.parse(line))).toEqual(statements())
  expect(statements()).toContainEqual(JSON.parse(one.out))
})

test('an unknown statement is an error that names the nearest one', async () => {
  const text = "there is no statement 'claim_job'. Did you mean claim_jobs?"
  const plain = await millrace(['statements', 'claim_job'])
  const json = await millrace(['statements', 'claim_job', '--json'])

  expect(plain).toMatchObject({ code: 2, out: '', err: expect.stringContaining(text) })
  expect(JSON.parse(json.err).error).toEqual({
    code: 'USAGE',
    message: expect.stringContaining(text),
  })
})
