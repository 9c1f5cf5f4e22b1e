import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { millrace, startMillrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

let folder: string

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'millrace-test-demo-'))
})

afterAll(() => rm(folder, { recursive: true }))

test('the demo processes 329 webhooks on an embedded database, its sums are right, and the commands it suggests work', async () => {
  await using database = await freshDatabase()
  // A real database of the user: without --database the demo must not touch it.
  const env = { TMPDIR: folder, DATABASE_URL: database.url }

  const { code, out, err } = await millrace(['demo', '--json'], { env })

  expect({ code, err }).toEqual({ code: 0, err: '' })
  const report: Report = JSON.parse(out)
  expect(report).toMatchObject({ deliveries: 329, addsUp: true, schema: 'millrace' })
  expect(report.summary.total).toMatchObject({ jobs: 329, runs: 352, failures: 24 })
  expect(report.summary.kinds).toHaveLength(58)
  expect(report.stream).toEqual({
    stream: 'github.activities',
    head: 328,
    consumer: 'totals',
    lag: 0,
  })
  expect(report.summary.others).toMatchObject({ kind: '48 other kinds', jobs: 186 })
  expect(report.summary.retried.journal.map(({ outcome }) => outcome)).toEqual([
    'retried',
    'completed',
  ])
  for (const command of report.next) {
    const args = command.replace('npx --no-install millrace ', '').split(' ')
    const next = await millrace(args)
    expect({ command, code: next.code, err: next.err.replace(/^more: .*\n$/, '') }).toEqual({
      command,
      code: 0,
      err: '',
    })
    expect(next.out).toMatch(/github\.|retried|running-totals|digest|"delivery"/)
  }
  const created = await runSql(
    database.url,
    "select nspname from pg_namespace where nspname like '%millrace%'",
  )
  expect(created).toEqual([])
})

interface Report {
  readonly summary: {
    readonly total: object
    readonly kinds: readonly object[]
    readonly others: object
    readonly retried: { readonly journal: readonly { readonly outcome: string }[] }
  }
  readonly stream: object
  readonly next: readonly string[]
}

test('SIGINT shuts the demo down cleanly: exit code 1, and a new directory is removed', async () => {
  const own = await mkdtemp(join(folder, 'stopped-'))
  const child = startMillrace(['demo'], { env: { TMPDIR: own, NODE_DISABLE_COMPILE_CACHE: '1' } })
  let out = ''
  let isSignalled = false
  child.stdout.on('data', (chunk) => (out += chunk))
  child.stderr.on('data', (chunk) => {
    if (isSignalled || !String(chunk).includes('arrived')) return
    isSignalled = true
    child.kill('SIGINT')
  })
  const code = await new Promise((resolve) => child.on('close', resolve))
  expect({ code, out }).toEqual({ code: 1, out: 'interrupted before completion\n' })
  expect(await readdir(own)).toEqual([])
})
