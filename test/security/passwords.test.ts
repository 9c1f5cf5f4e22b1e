import { inspect } from 'node:util'
import { Pool } from 'pg'
import postgres from 'postgres'
import { expect, test } from 'vitest'
import { InvalidOptionError, open } from 'millrace'
import { requireExistingDatabase } from '../../src/cli/input/config.ts'
import { describeValue } from '../../src/errors.ts'
import { millrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { slowUnless } from '../support/tags.ts'

const SECRET = /plum|kiwi/
const url = 'postgres://app:plumkiwi@127.0.0.1:1/shop'

/** All are rejected before anything connects. */
const PASTED = [
  `"${url}"`,
  `psql '${url}'`,
  `export DATABASE_URL="${url}"`,
  `url: ${url}`,
  `jdbc:${url}`,
  `"postgres://app@server:plum@/'kiwi@127.0.0.1:1/shop"`,
  '"postgres://app:plum?password=kiwi@127.0.0.1:1/shop"',
  '"postgres://127.0.0.1:1/shop?password=plum@&kiwi"',
  '"postgres://app:plumkiwi',
  'postgres:/app:plumkiwi@127.0.0.1:1/shop',
  'postgres//app:plumkiwi@127.0.0.1:1/shop',
  '//app:plumkiwi@127.0.0.1:1/shop',
  '//app;plumkiwi@127.0.0.1:1/shop',
  '"postgres://app;plumkiwi@127.0.0.1:1/shop"',
  '"postgres://app.plumkiwi@127.0.0.1:1/shop"',
  '"postgres://app/plumkiwi@127.0.0.1:1/shop"',
  'postgres:/appplumkiwi@127.0.0.1',
  'app-plumkiwi@127.0.0.1:1/shop',
  'PGPASSWORD="plum kiwi" psql -h 127.0.0.1',
  String.raw`host=127.0.0.1 password='plum\' x=kiwi'`,
  'host=127.0.0.1 password=plum#kiwi',
  'Server=127.0.0.1;Pwd=plum kiwi;Database=shop',
  '{"password":"plumkiwi","host":"127.0.0.1"}',
]

async function loggedError(...args: unknown[]): Promise<string> {
  const error: unknown = await Reflect.apply(open, undefined, args).catch(
    (thrown: unknown) => thrown,
  )
  expect(error).toBeInstanceOf(Error)
  return `${inspect(error, { depth: null })} ${JSON.stringify(error)}`
}

test.each(PASTED)('open() does not print the password of %s', async (text) => {
  expect(await loggedError(text)).not.toMatch(SECRET)
})

test('a URL without its scheme is not taken for a directory', async () => {
  expect(await loggedError(url.replace('postgres:', ''))).toContain(
    '"//app:***@127.0.0.1:1/shop": Expected a URL',
  )
})

test.each<unknown[]>([
  [{ env: url }],
  [{ connectionString: url }],
  [new URL(url)],
  [url, url],
  [url, { url }],
  [url, { schema: url }],
  [url, { password: 'plumkiwi' }],
  [url, { connection: { password: 'plumkiwi', replicas: [new URL(url)] } }],
])('open() does not print a password in the wrong argument: %j %j', async (...args) => {
  expect(await loggedError(...args)).not.toMatch(SECRET)
})

test.each(['&password=plumkiwi', ' password=plumkiwi', url])(
  'the server cannot quote a password as part of the database name: %s',
  async (suffix) => {
    await using database = await freshDatabase()
    const logged = await loggedError(new URL('/shop', database.url).href + suffix)
    expect(logged).toContain('seems to be malformed')
    expect(logged).not.toMatch(SECRET)
  },
)

test.each([';', ',', ' ', '=', '%3A'])(
  'the server cannot quote a password as part of the user: app%s',
  async (separator) => {
    await using database = await freshDatabase()
    const logged = await loggedError(
      `postgres://app${separator}plumkiwi@${new URL(database.url).host}/shop`,
    )
    expect(logged).toContain('seems to be malformed')
    expect(logged).not.toMatch(SECRET)
  },
)

test('the server cannot quote a password as part of a plausible user name', async () => {
  await using database = await freshDatabase()
  const urlOf = (user: string) => `postgres://${user}@${new URL(database.url).host}/shop`
  // The server truncates the last one.
  for (const user of ['appplumkiwi', 'app.plumkiwi', 'app@plum%40kiwi', 'plumkiwi'.repeat(9)]) {
    const connectionString = urlOf(user)
    for (const target of [
      connectionString,
      new Pool({ connectionString }),
      postgres(connectionString),
    ]) {
      const logged = await loggedError(target)
      expect(logged).toMatch(/sqlstate: '28/)
      expect(logged).not.toMatch(SECRET)
    }
  }
  expect(await loggedError(urlOf('nobody:plumkiwi'))).toContain('"nobody"')
})

test.each(['//', '/', './', 'file:'])(
  'a URL that starts with %s is not quoted as a missing directory',
  (start) => {
    const config = {
      database: url.replace('postgres://', start),
      schema: undefined,
      prefix: undefined,
      isJson: false,
    }
    expect(() => requireExistingDatabase(config)).toThrow(
      ':***@127.0.0.1:1/shop": there is no such directory',
    )
  },
)

test('other values are shown unchanged, and a program can still read a hidden one', () => {
  for (const text of ['user:ada@example.org', 'http://127.0.0.1:80/a', 'reset-password'])
    expect(describeValue(text)).toBe(`"${text}"`)
  expect(new InvalidOptionError('url', url, 'it is unknown.').value).toBe(url)
})

for (const command of ['stats', 'doctor', 'migrate up', 'bench', 'demo']) {
  test(
    `millrace ${command} does not print a pasted password`,
    slowUnless(command === 'doctor'),
    async () => {
      for (const text of PASTED) {
        const { code, out, err } = await millrace([...command.split(' '), '--database', text])
        expect(code).toBeGreaterThan(0)
        expect(out + err).not.toMatch(SECRET)
      }
    },
  )
}

test('a command does not print a URL in the wrong position', async () => {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  for (const start of [
    '',
    'stats ',
    'stats --url=',
    'stats --schema ',
    'jobs list --limit ',
    'jobs show ',
    'work ',
    'enqueue a ',
  ]) {
    for (const flags of [[], ['--json']]) {
      const { code, out, err } = await millrace([
        ...`${start}${url}`.split(' '),
        '-d',
        database.url,
        ...flags,
      ])
      expect(code).toBeGreaterThan(0)
      expect(out + err).not.toMatch(SECRET)
    }
  }
})
