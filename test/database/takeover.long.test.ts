import { spawnSync } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { EMBEDDED_MAJOR } from '../../src/database/drivers/pglite/pglite-library.ts'
import { defineJob, defineStream, open, typed } from '../../src/index.ts'
import { moduleFolder } from '../support/command-line.ts'

const report = defineJob('report')
const orders = defineStream('orders', { data: typed<number>() })

const program = (ending: string): string => `
  import { defineJob, defineStream, open, typed } from 'millrace'
  const mill = await open(process.argv[2], { logger: false })
  const orders = defineStream('orders', { data: typed() })
  await mill.publish(orders, 1)
  await mill.subscribe(orders, { as: 'totals' })[Symbol.asyncIterator]().next()
  await mill.lock('renewed', { ttl: '1h' })
  await mill.lock('cooldown', { ttl: '1h', renew: false })
  const once = defineJob('once', { retry: { failures: 1 } })
  const report = defineJob('report', { lease: '1h', retry: { backoff: { type: 'fixed', base: '1ms' } } })
  const jobs = [await mill.enqueue(report), await mill.enqueue(once)]
  console.log(jobs.map(({ id }) => id).join(' '))
  await mill.claim({ kinds: [once], lease: '1h' })
  await mill.worker().handle(report, async () => {
    while ((await mill.workers.list()).every(({ kinds }) => kinds.length === 0));
    ${ending}
  }).start()`

function runUntilEnd(path: (name: string) => string, env = {}): readonly string[] {
  const args = ['--liftoff-only', path('app.mjs'), path('data')]
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', env })
  expect(stderr).toBe('')
  return stdout.trim().split(' ')
}

test('the next process takes over from a killed one, and counts the crash once', async () => {
  await using folder = await moduleFolder({
    'app.mjs': program(`process.kill(process.pid, 'SIGKILL')`),
  })
  const [id = '', once = ''] = runUntilEnd(folder.path)
  await using mill = await open(folder.path('data'), { logger: false })

  expect((await mill.workers.list()).flatMap(({ kinds }) => kinds)).toEqual([])
  expect((await mill.locks.list()).map(({ name }) => name)).toEqual(['cooldown'])
  expect(await mill.streams.consumers(orders)).toMatchObject([{ holder: null }])
  await Promise.all(
    [1, 2].map(() =>
      mill
        .worker()
        .handle(report, () => {})
        .start(),
    ),
  )
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', run: 2, failures: 1 })
  expect((await mill.jobs.wait(once)).state).toBe('dead')

  symlinkSync(folder.path('data'), folder.path('link'))
  await expect(open(folder.path('link'))).rejects.toThrow('only one can')
})

test.each([
  ['tsx watch', 'process.exit(143)', {}],
  ['node --watch', 'process.kill(process.pid)', { WATCH_REPORT_DEPENDENCIES: '1' }],
])('a restart as by %s counts no failure', async (_watcher, ending, env) => {
  await using folder = await moduleFolder({ 'app.mjs': program(ending) })
  const [id = '', once = ''] = runUntilEnd(folder.path, env)
  // A client without workers must leave the jobs to the next one.
  await (await open(folder.path('data'))).close()
  await using mill = await open(folder.path('data'), { logger: false })

  expect(await mill.claim({ kinds: [report] })).toHaveLength(1)
  await mill
    .worker()
    .handle(defineJob('other'), () => {})
    .run({ until: 'idle' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'running', run: 2, failures: 0 })
  expect((await mill.jobs.get(once))?.state).toBe('dead')
})

test('a directory of another major version is refused with its path, version and cure', async () => {
  await using folder = await moduleFolder({})
  const data = folder.path('data')
  await (await open(data)).close()
  expect(readFileSync(`${data}/PG_VERSION`, 'utf8').trim()).toBe(EMBEDDED_MAJOR)
  writeFileSync(`${data}/PG_VERSION`, '17\n')

  const opening = open(data)
  await expect(opening).rejects.toThrow(data)
  await expect(opening).rejects.toThrow(/PostgreSQL 17.*npm install @electric-sql\/pglite@0\.4/)
  expect(process.exitCode ?? 0).toBe(0)
})
