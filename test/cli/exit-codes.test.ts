// @module-tag slow
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { millrace, millraceProcess, startMillrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'

const nowhere = ['--database', 'postgres://nobody@localhost:1/none']

test.each<readonly [what: string, args: readonly string[], code: number, text: RegExp]>([
  ['--help', ['--help'], 0, /Usage: millrace/],
  ['--version', ['--version'], 0, /^\d+\.\d+\.\d+/],
  ['a command is missing', [], 2, /Usage: millrace/],
  ['a subcommand is missing', ['migrate'], 2, /Usage: millrace migrate/],
  ['a command is unknown', ['frob'], 2, /unknown command 'frob'/],
  ['a command is mistyped', ['migrat'], 2, /Did you mean migrate\?/],
  ['an option is unknown', ['migrate', 'up', '--frob'], 2, /unknown option '--frob'/],
  ['an argument is missing', ['jobs', 'show'], 2, /missing required argument 'id'/],
  ['no database is specified', ['jobs', 'list'], 2, /set DATABASE_URL/],
  ['the database is invalid', ['jobs', 'list', '-d', 'frob'], 2, /did you mean ".\/frob"/],
  [
    'the schema is invalid',
    ['migrate', 'status', '-s', 'pg_x', ...nowhere],
    2,
    /INVALID_NAME: "pg_x"/,
  ],
  ['the state is invalid', ['jobs', 'list', '--state', 'done', ...nowhere], 2, /pending, running/],
  [
    'the server does not respond',
    ['migrate', 'status', ...nowhere],
    3,
    /^DATABASE: connecting .*ECONNREFUSED/,
  ],
])('exit code: %s', async (_what, args, code, text) => {
  const result = await millrace(args)

  expect(result.code).toBe(code)
  expect(code === 0 ? result.out : result.err).toMatch(text)
  expect(code === 0 ? result.err : result.out).toBe('')
})

test.each<readonly [what: string, args: readonly string[], code: number, error: string]>([
  ['a usage error', ['migrate', 'up', '--frob'], 2, 'USAGE'],
  ['a missing command', ['migrate'], 2, 'USAGE'],
  ['a bad option', ['jobs', 'list'], 2, 'INVALID_OPTION'],
  ['an unreachable database', ['migrate', 'up', ...nowhere], 3, 'DATABASE'],
])(
  'with --json %s is printed as one document on standard error',
  async (_what, args, code, error) => {
    const result = await millrace([...args, '--json'])

    expect(result.code).toBe(code)
    expect(result.out).toBe('')
    expect(JSON.parse(result.err)).toEqual({ error: { code: error, message: expect.any(String) } })
  },
)

test('a refused login and a missing database exit like an unreachable server', async () => {
  await using database = await freshDatabase()
  const url = new URL(database.url)
  url.pathname = '/no_such_database'

  expect(await millrace(['migrate', 'status', '-d', url.href])).toMatchObject({
    code: 3,
    err: expect.stringContaining('3D000'),
  })
})

test('a database without tables exits with code 1 and the message of open()', async () => {
  await using database = await freshDatabase()

  const { code, err } = await millrace(['jobs', 'list', '-d', database.url])

  expect(code).toBe(1)
  expect(err).toMatch(/^NOT_MIGRATED: .* Run: npx --no-install millrace migrate up\n$/)
})

test('--version prints the version of package.json', async () => {
  const manifest = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))

  expect((await millrace(['--version'])).out).toBe(`${manifest.version}\n`)
})

test('output is coloured only if the environment enables it', async () => {
  const escape = '\u001b['
  const args = ['migrate', 'status', ...nowhere]

  expect((await millraceProcess(args, { env: { FORCE_COLOR: '1' } })).err).toContain(escape)
  expect((await millraceProcess(args, { env: { CI: '1' } })).err).not.toContain(escape)
  const env = { FORCE_COLOR: '1', NO_COLOR: '1' }
  expect((await millraceProcess(args, { env })).err).not.toContain(escape)
})

test('a closed output pipe is not an error', async () => {
  const child = startMillrace(['--help'])
  child.stdout.destroy()

  const code = await new Promise((resolve) => child.on('close', resolve))

  expect(code).toBe(0)
})
