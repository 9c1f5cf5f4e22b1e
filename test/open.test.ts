import { execFile, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { InvalidOptionError, open } from 'millrace'
import type { Database, Mill, OpenOptions } from 'millrace'
import { millrace, moduleFolder } from './support/command-line.ts'
import { setup } from './support/mill.ts'

test('an option beside env is ignored with a warning', async () => {
  await using t = await setup()
  vi.stubEnv('TEST_DATABASE_URL', t.url)
  onTestFinished(() => void vi.unstubAllEnvs())
  const logger = { error: vi.fn<() => void>(), warn: vi.fn<() => void>(), info() {}, debug() {} }
  const database = { env: 'TEST_DATABASE_URL', prefix: 'staging_' }
  await using _mill = await open(database, { schema: t.schema, logger })

  expect(JSON.stringify(logger.warn.mock.calls)).toMatch(/ignores fields beside env/)
})

test('the compiler says that options are the second argument', { tags: ['slow'] }, async () => {
  await using folder = await moduleFolder({
    'main.ts': `import { open } from 'millrace'
      await open({ env: 'DATABASE_URL', schema: 'jobs' })
      await open({ schema: 'jobs' })
      const wrap = <A extends readonly unknown[], R>(fn: (...args: A) => R) => (...args: A) => fn(...args)
      export const wrapped = wrap(open)`,
  })
  const flags = [
    '--ignoreConfig',
    '--noEmit',
    '--declaration',
    '--skipLibCheck',
    '--module',
    'nodenext',
  ]
  const args = ['node_modules/typescript/bin/tsc', ...flags, folder.path('main.ts')]
  const { stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  expect(stdout).toMatch(/main\.ts\(2,.*OptionsAreTheSecondArgument/)
  expect(stdout).toMatch(/main\.ts\(3,.*OptionsAreTheSecondArgument/)
  expect(stdout).not.toContain('main.ts(5,')
})

test('open can be passed as a callback, wrapped and replaced', () => {
  type Released = (
    ...given: readonly [] | readonly [database: Database, options?: OpenOptions]
  ) => Promise<Mill>
  expectTypeOf(open).toExtend<Released>()
  expectTypeOf<Released>().toExtend<typeof open>()
  expectTypeOf(open).toExtend<(url: string) => Promise<Mill>>()
})

const SQLITE_HEADER = 'SQLite format 3\0'

test.each([
  ['file:', 'app.db'],
  ['file://', 'app.db'],
  ['', 'app.db'],
  ['', 'app.db/data'],
])('%s/…/%s is rejected if app.db is a file', async (scheme, path) => {
  await using folder = await moduleFolder({ 'app.db': SQLITE_HEADER })
  const opening = open(`${scheme}${folder.path(path)}`)
  await expect(opening).rejects.toThrow(InvalidOptionError)
  await expect(opening).rejects.toThrow(/is a file\. Expected a PostgreSQL URL/)
  expect(readFileSync(folder.path('app.db'), 'utf8')).toBe(SQLITE_HEADER)
})

test.each(['migrate up', 'migrate status', 'stats', 'doctor'])(
  '%s rejects a database that is a file, without a stack',
  async (command) => {
    await using folder = await moduleFolder({ 'app.db': SQLITE_HEADER })
    const env = { DATABASE_URL: `file:${folder.path('app.db')}` }
    const { code, out, err } = await millrace(command.split(' '), { env })
    expect(code).not.toBe(0)
    expect(out + err).toContain('is a file')
    expect(out + err).not.toMatch(/^\s+at /m)
    expect(readFileSync(folder.path('app.db'), 'utf8')).toBe(SQLITE_HEADER)
  },
)

// Jest reports each async resource that still exists, unless its `hasRef` returns false.
test('a closed client leaves no async resource that Jest reports as open', async () => {
  await using t = await setup()
  await using folder = await moduleFolder({
    'main.mjs': `import { AsyncResource, createHook } from 'node:async_hooks'
      const resources = []
      createHook({ init: (_id, type, _trigger, resource) => resources.push({ type, resource }) }).enable()
      const { defineJob, open } = await import('millrace')
      const mill = await open(process.argv[2], { schema: process.argv[3] })
      const ping = defineJob('ping')
      await mill.enqueue(ping)
      await mill.worker().handle(ping, () => console.log('ran')).run({ until: 'idle' })
      await mill.close()
      for (const { type, resource } of resources) {
        const isOurs = resource instanceof AsyncResource && /^(millrace|bound)/.test(type)
        if (isOurs && resource.hasRef?.() !== false) console.log(type)
      }`,
  })
  const args = [folder.path('main.mjs'), t.url, t.schema]
  expect(await promisify(execFile)(process.execPath, args)).toMatchObject({ stdout: 'ran\n' })
})
