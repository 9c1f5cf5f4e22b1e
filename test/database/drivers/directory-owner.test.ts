import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { PGlite } from '@electric-sql/pglite'
import { buildSync } from 'esbuild'
import { defineJob, open } from 'millrace'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { lockDirectory } from '../../../src/database/drivers/pglite/directory-lock.ts'
import { startPglite } from '../../../src/database/drivers/pglite/start-pglite.ts'
import { until } from '../../support/until.ts'

const SLOW = { tags: ['slow'] }
const IN_USE = 'has this embedded database open'
const ON_ALPINE = `
  const { existsSync } = fs
  fs.existsSync = (path) => path === '/etc/alpine-release' || existsSync(path)`
const mail = defineJob('mail')

let root: string
let directory: string
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'millrace-owner-'))
  directory = join(root, 'data')
})
afterEach(() => rmSync(root, { recursive: true }))

const startInstance = async () =>
  (await startPglite({ directory, withTables: true, durable: false })).database
const tryLock = async () => (await lockDirectory(directory)).release()
const replaceOwner = () => writeFileSync(join(directory, 'millrace.lock'), '1 other-host token\n')

function simulateRuntime(name: string, version: string): void {
  process.versions[name] = version
  onTestFinished(() => void Reflect.deleteProperty(process.versions, name))
}

/** Opens the directory in a process that has run `prelude`, and returns its error output. */
function openElsewhere(prelude: string): string {
  const code = `${prelude}; require('node:module').syncBuiltinESMExports()
    import('millrace').then(({ open }) => open(process.argv[1])).then((mill) => mill.close())`
  return spawnSync(process.execPath, ['--liftoff-only', '-e', code, directory], {
    encoding: 'utf8',
  }).stderr
}

describe("the directory of the caller's PGlite", () => {
  test('is not recommended to a command while its tables are missing', SLOW, async () => {
    const instance = await startInstance()
    const opening = open(instance, { schema: 'other' })
    await expect(opening).rejects.toThrow(/^Open your own PGlite with { migrate: 'auto' }/)
    await instance.close()
  })

  test('is locked until its last client or the instance closes', async () => {
    const instance = await startInstance()
    const [first, second] = await Promise.all([open(instance), open(instance)])
    await first.close()
    await second.enqueue(mail)
    await expect(tryLock()).rejects.toThrow(IN_USE)
    await second.close()
    await tryLock()

    const third = await open(instance, { logger: false })
    await expect(tryLock()).rejects.toThrow(IN_USE)
    await instance.close()
    const next = await lockDirectory(directory)
    await third.close()
    expect(next.isHeld()).toBe(true)
    next.release()
  })

  test('is shared by copies of the package, also if it is not ready yet', SLOW, async () => {
    vi.resetModules()
    const copy = await import('../../../src/index.ts')
    await (await startInstance()).close()
    await using instance = new PGlite(`file://${directory}`)
    const first = await open(instance)
    await using second = await copy.open(instance)
    await first.close()
    await second.enqueue(mail)
    await expect(tryLock()).rejects.toThrow(IN_USE)
  })

  test('is refused while it has another owner, and after a takeover', SLOW, async () => {
    await using instance = await startInstance()
    const other = await lockDirectory(directory)
    await expect(open(instance)).rejects.toThrow(IN_USE)
    other.release()
    await using mill = await open(instance, { logger: false })
    replaceOwner()
    await expect(mill.enqueue(mail)).rejects.toThrow('has lost the lock')
  })

  test('can be dumped, and the copy opens even without kernel locks', SLOW, async () => {
    await using instance = await startInstance()
    await using mill = await open(instance)
    await mill.enqueue(mail)
    const loadDataDir = await instance.dumpDataDir('none')
    expect(openElsewhere('')).toContain(IN_USE)

    directory = join(root, 'copy')
    await new PGlite(directory, { loadDataDir }).close()
    expect(openElsewhere("process.versions.deno = '2.8.0'")).toBe('')
    await using restored = await open(directory, { durable: false })
    expect(await restored.jobs.count()).toMatchObject({ value: 1 })
  })
})

test(
  'doctor reports a missing kernel lock, and after a takeover worker.run() rejects',
  SLOW,
  async () => {
    simulateRuntime('deno', '2.8.0')
    await using mill = await open(directory, { logger: false, durable: false })
    expect((await mill.health.diagnose()).findings).toMatchObject([
      { code: 'not-durable', message: expect.stringContaining('no kernel lock') },
    ])

    const worker = mill.worker({ grace: '1h', abort: 'after-grace' })
    const running = worker
      .handle(mail, async (_input, run) => void (await once(run.signal, 'abort')))
      .run()
    await mill.enqueue(mail)
    await until(() => worker.running.length === 1)
    replaceOwner()
    await Promise.all(
      [running, mill.enqueue(mail)].map((each) =>
        expect(each).rejects.toThrow('has lost the lock'),
      ),
    )
  },
)

test.each([
  ['1.4.9', false],
  ['1.5.0', true],
  ['1.10.0', true],
])('Bun %s takes the kernel lock: %s', async (version, expected) => {
  simulateRuntime('bun', version)
  const { hasKernelLock, release } = await lockDirectory(directory)
  release()
  expect(hasKernelLock).toBe(expected)
})

test('another container is refused on Alpine', async () => {
  const { release } = await lockDirectory(directory)
  const output = openElsewhere(`${ON_ALPINE}
    os.hostname = () => 'other-host'`)
  release()
  expect(output).toContain(`${IN_USE}, and only one can. Stop it`)
})

test('a bundle takes the kernel lock on Alpine, although pnpm hides the addon from it', () => {
  const project = join(import.meta.dirname, '../../..')
  mkdirSync(join(root, 'node_modules'))
  symlinkSync(project, join(root, 'node_modules/millrace'))
  buildSync({
    entryPoints: [join(project, 'src/database/drivers/pglite/kernel-lock.ts')],
    outfile: join(root, 'bundle.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    logLevel: 'error',
  })
  const code = `${ON_ALPINE}
    import('./bundle.mjs').then(async ({ takeKernelLock }) => {
      console.log((await takeKernelLock('lock')).state, (await takeKernelLock('lock')).state)
    })`
  const { stdout } = spawnSync(process.execPath, ['-e', code], { cwd: root, encoding: 'utf8' })
  expect(stdout).toBe('held busy\n')
})

test('a second open() in one process names a hot reload as the likely cause', async () => {
  const { release } = await lockDirectory(directory)
  await expect(open(directory)).rejects.toThrow('That is this process. After a hot reload')
  release()
})

test('a denied host name is explained', SLOW, () => {
  const output = openElsewhere("os.hostname = () => { throw new Error('denied') }")
  expect(output).toMatch(/DatabaseError.*needs the host name/)
})

test('a query warns beside a raw begin, but not beside transaction()', async () => {
  const instance = await startInstance()
  const warn = vi.fn<() => void>()
  const mill = await open(instance, { logger: { warn, error() {}, info() {}, debug() {} } })
  const { enqueuing } = await instance.transaction(async () => {
    const started = { enqueuing: mill.enqueue(mail) }
    await pause(20)
    return started
  })
  await enqueuing
  expect(warn).not.toHaveBeenCalled()

  await instance.exec('begin')
  await mill.jobs.count()
  expect(warn.mock.calls).toEqual([[expect.anything(), expect.stringContaining('raw `begin`')]])
  await mill.close()
  await instance.close()
})
