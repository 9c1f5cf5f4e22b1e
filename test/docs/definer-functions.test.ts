import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'

test("the page on security names each function that has its owner's privileges", async () => {
  await using t = await setup()
  const { rows } = await t.sql.query<{ name: string; has_path: boolean }>(
    `select proname::text as name, proconfig::text like '%search_path=%' as has_path
    from pg_proc where prosecdef and pronamespace = current_schema()::regnamespace`,
  )
  const page = readFileSync(new URL('../../docs/reference/security.md', import.meta.url), 'utf8')
  const [, table = ''] = /^\| Function +\|[^]*?\n([^]*?)\n\n/m.exec(page) ?? []
  const listed = Array.from(table.matchAll(/^\| `(\w+)`/gm), ([, name]) => name)
  expect(new Set(listed)).toEqual(new Set(rows.map(({ name }) => name)))
  expect(rows.filter(({ has_path }) => !has_path)).toEqual([])
})
