import { once } from 'node:events'
import { existsSync, mkdtempSync, realpathSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PGlite } from '@electric-sql/pglite'
import { defineJob, defineStream, open, typed } from 'millrace'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { startPglite } from '../../../../src/database/drivers/pglite/start-pglite.ts'
import { memoryFolder } from '../../../support/memory-folder.ts'
import { until } from '../../../support/until.ts'
import { warningsInto } from '../../../support/warnings.ts'
import { fileError, interceptFiles, type FileCall } from './file-calls.ts'

const SLOW = { tags: ['slow'] }
const STOPPED = 'the embedded database has stopped'
const mail = defineJob('mail')

let directory: string
let onCall: ((call: FileCall, path: string) => void) | undefined
let interception: Disposable
beforeEach(() => {
  directory = join(
    realpathSync(mkdtempSync(join(memoryFolder() ?? tmpdir(), 'millrace-fault-'))),
    'data',
  )
  onCall = undefined
  interception = interceptFiles(directory, (call, path) => onCall?.(call, path))
})
afterEach(() => {
  vi.restoreAllMocks()
  interception[Symbol.dispose]()
  rmSync(join(directory, '..'), { recursive: true })
})

function fail(failing: FileCall, code: string, isAffected = (_path: string) => true): void {
  onCall = (call, path) => {
    if (call === failing && isAffected(path)) throw fileError(code, call)
  }
}

/** Ends the fault, and collects the calls that follow. */
function recordCalls(): FileCall[] {
  const calls: FileCall[] = []
  onCall = (call) => void calls.push(call)
  return calls
}

const isWal = (path: string): boolean => path.includes('pg_wal')

async function warningsOfClient(): Promise<string[]> {
  const warnings: string[] = []
  await using mill = await open(directory, { logger: warningsInto(warnings) })
  await mill.enqueue(mail)
  return warnings
}

for (const [call, code, options] of [
  ['sync', 'EIO', {}],
  ['write', 'ENOSPC', SLOW],
] as const) {
  test(
    `${code} in a ${call} fails the commit and stops the client, and the directory reopens`,
    options,
    async () => {
      const warnings: string[] = []
      const mill = await open(directory, { logger: warningsInto(warnings) })
      const jobs = [await mill.enqueue(mail), await mill.enqueue(mail), await mill.enqueue(mail)]
      const signals: AbortSignal[] = []
      const createWorker = () =>
        mill
          .worker({ concurrency: 1, grace: '1h', abort: 'after-grace' })
          .handle(mail, async (_input, run) => {
            signals.push(run.signal)
            await once(run.signal, 'abort')
          })
      const runs = [createWorker().run(), createWorker().run({ until: 'idle' })].map((run) =>
        run.catch(String),
      )
      await createWorker().start()
      await until(() => signals.length === 3)
      await mill.lock('report', { ttl: '1h' })
      const waits = [
        mill.jobs.wait(jobs[0]?.id ?? ''),
        mill.lock('report', { ttl: '1h' }),
        mill.consume(
          defineStream('orders', { data: typed() }),
          { as: 'a', lease: '3s' },
          async () => {},
        ),
      ].map((wait) => wait.catch(String))

      fail(call, code, isWal)
      const final = {
        sqlstate: null,
        retryable: false,
        message: expect.stringContaining(`${STOPPED} (${code}`),
      }
      await expect(mill.enqueue(mail)).rejects.toMatchObject(final)
      const calls = recordCalls()
      await expect(mill.jobs.count()).rejects.toMatchObject({ ...final, outcomeUnknown: false })
      for (const run of [...runs, ...waits]) expect(await run).toContain(STOPPED)
      await until(() => signals.every(({ aborted }) => aborted))
      await mill.close()
      expect(calls.filter((each) => each !== 'unlink')).toEqual([])
      expect(warnings.filter((text) => text.includes('until it is opened again'))).toHaveLength(1)

      await using reopened = await open(directory, { logger: false })
      for (const { id } of jobs) expect(await reopened.jobs.get(id)).not.toBeNull()
      // Recovery syncs only the files that have changed, of more than a thousand.
      expect(calls.filter((each) => each === 'sync').length).toBeLessThan(300)
    },
  )
}

test('a commit that could not be synced has an unknown outcome', SLOW, async () => {
  await using mill = await open(directory, { logger: false })
  fail('sync', 'ENOSPC')
  await expect(mill.enqueue(mail)).rejects.toMatchObject({ retryable: false, outcomeUnknown: true })
})

for (const [call, code, reason, options] of [
  ['sync', 'EDQUOT', 'EDQUOT', {}],
  ['sync', 'ESTALE', 'ESTALE', SLOW],
  ['sync', 'ENAMELESS', 'Unknown system error', SLOW],
  ['sync', 'UNKNOWN', 'UNKNOWN', SLOW],
  ['sync', 'EACCES', 'EACCES', SLOW],
  ['sync', 'EINVAL', 'EINVAL', SLOW],
  ['write', 'EDQUOT', 'EDQUOT', SLOW],
  ['write', 'ENAMELESS', 'Unknown system error', SLOW],
] as const) {
  test(`${code} in a ${call} is not acknowledged, and the log names it`, options, async () => {
    await using mill = await open(directory)
    const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    fail(call, code, isWal)
    await expect(mill.enqueue(mail)).rejects.toThrow(`${STOPPED} (${reason}`)
    expect(stderr).toHaveBeenCalledWith(expect.stringContaining(`${STOPPED} (${reason}`))
  })
}

test.each([
  ['EDQUOT', '53100'],
  ['ESTALE', '58030'],
])('%s in a write to a table has the SQLSTATE %s', SLOW, async (code, sqlstate) => {
  const { database } = await startPglite({ directory, durable: false })
  await database.exec('create table notes (body text)')
  fail('write', code, (path) => !isWal(path))
  await expect(database.exec(`insert into notes values ('a')`)).rejects.toMatchObject({
    code: sqlstate,
  })
  onCall = undefined
  await database.close()
})

test.each([
  ['rename', 'ESTALE'],
  ['sync', 'ESTALE'],
  ['sync', 'EINVAL'],
  ['sync', 'UNKNOWN'],
] as const)(
  'a statement that replaces a file rejects if its %s fails with %s',
  SLOW,
  async (call, code) => {
    const { database } = await startPglite({ directory })
    fail(call, code, (path) => call === 'rename' || path === directory)
    // This renames a new file into place, and then syncs its folder.
    await expect(database.exec(`alter system set work_mem = '8MB'`)).rejects.toMatchObject({
      code: '58030',
    })
    onCall = undefined
    await database.close()
  },
)

test("an exceeded quota fails a commit on the caller's PGlite", SLOW, async () => {
  await (await open(directory, { durable: false })).close()
  const database = await PGlite.create(directory)
  const mill = await open(database, { logger: false })
  fail('write', 'EDQUOT', isWal)
  await expect(mill.enqueue(mail)).rejects.toThrow(`${STOPPED} (EDQUOT`)
  await mill.close()
  await database.close()
})

test("an abort of the caller's PGlite is final too", SLOW, async () => {
  const { database } = await startPglite({ directory, withTables: true, durable: false })
  const mill = await open(database, { logger: false })
  fail('write', 'ENOSPC', isWal)
  await expect(mill.enqueue(mail)).rejects.toThrow(STOPPED)
  const calls = recordCalls()
  await expect(database.query('select 1')).rejects.toThrow(STOPPED)
  await mill.close()
  await database.close()
  expect(calls).not.toContain('write')
})

test('a creation that cannot be synced fails, and leaves no database', SLOW, async () => {
  fail('sync', 'EIO')
  await expect(open(directory)).rejects.toThrow('could not be opened (EIO')
  expect(existsSync(join(directory, 'PG_VERSION'))).toBe(false)
})

test('a start fails if the syncs of PostgreSQL exceed the quota', SLOW, async () => {
  await (await open(directory)).close()
  onCall = (call, path) => {
    if (call === 'write' && path.endsWith('pg_control')) fail('sync', 'EDQUOT')
  }
  await expect(open(directory)).rejects.toThrow(/embedded|PGlite/)
})

test('a file system without syncs causes one warning', async () => {
  fail('sync', 'ENOSYS')
  expect(await warningsOfClient()).toEqual([expect.stringContaining('cannot sync its files')])
})

test('folders that cannot be synced, as on Windows, cause no warning', SLOW, async () => {
  fail('sync', 'EPERM', (path) => statSync(path).isDirectory())
  expect(await warningsOfClient()).toEqual([])
})

test('a PGlite without the expected internals causes one warning', SLOW, async () => {
  const create = PGlite.create.bind(PGlite)
  vi.spyOn(PGlite, 'create').mockImplementation(async (given) => {
    const { extensions, ...options } = Object(given)
    const { emscriptenOpts } = await extensions.sync.setup({}, {})
    for (const hook of emscriptenOpts.preRun) hook({})
    return create(options)
  })
  expect(await warningsOfClient()).toEqual([expect.stringContaining('cannot sync its files')])
})

test('durable: false syncs nothing', async () => {
  const calls = recordCalls()
  await using mill = await open(directory, { durable: false })
  await mill.enqueue(mail)
  expect(calls).toContain('write')
  expect(calls).not.toContain('sync')
})

test.each(['false', 0, null])(
  'durable: %j is rejected before any file is created',
  async (durable) => {
    // @ts-expect-error: JavaScript callers can pass anything
    await expect(open(directory, { durable })).rejects.toThrow(/durable.*expected true or false/)
    expect(existsSync(directory)).toBe(false)
  },
)
