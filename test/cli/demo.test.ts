import { expect, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

test(
  'a schema that was not created by the demo is rejected and left unchanged',
  { tags: ['slow'] },
  async () => {
    await using other = await freshDatabase()
    await runSql(other.url, 'create schema orders; create table orders.precious as select 1 as one')

    const ran = await millrace(['demo', '-d', other.url, '-s', 'orders'])
    const removed = await millrace(['demo', '--remove', '-d', other.url, '-s', 'orders'])

    for (const { code, err } of [ran, removed]) {
      expect(code).toBe(2)
      expect(err).toContain('"--schema" got "orders"')
      expect(err).toContain('no demo created it')
    }
    expect(await runSql(other.url, 'select one from orders.precious')).toEqual([{ one: 1 }])
    expect(await schemasOf(other.url)).toEqual(['orders', 'public'])
  },
)

test('the demo exits with code 3 if it cannot reach the server', async () => {
  const { code, err } = await millrace(['demo', '-d', 'postgres://localhost:1/none'])
  expect(code).toBe(3)
  expect(err).toContain('DATABASE: ')
})

test.each<readonly [what: string, args: readonly string[], why: string]>([
  ['a directory, which another process may have open', ['-d', './data'], 'expected a server URL'],
  ['nothing to remove from', ['--remove'], 'specify the server'],
  [
    'a schema whose name is too long for the suffix',
    ['-d', 'postgres://localhost/none', '-s', 's'.repeat(60)],
    'at most 59 bytes',
  ],
])('invalid arguments are rejected with exit code 2: %s', async (_what, args, why) => {
  const { code, err } = await millrace(['demo', ...args])
  expect(err).toContain(why)
  expect(code).toBe(2)
})

async function schemasOf(url: string): Promise<readonly unknown[]> {
  const rows = await runSql(
    url,
    String.raw`select nspname from pg_namespace where nspname !~ '^pg_' and nspname <> 'information_schema' order by nspname`,
  )
  return rows.map(({ nspname }) => nspname)
}
