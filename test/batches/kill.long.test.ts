import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  countRows,
  setup,
} from '../support/mill.ts'
import { until } from '../support/until.ts'
import { index, inputsOf, numbers, untilRows } from './support.ts'

const PROGRAM = fileURLToPath(new URL('batch-worker.mjs', import.meta.url))
const CRASHING_PROGRAM = fileURLToPath(new URL('crashing-worker.mjs', import.meta.url))

test('the jobs of a running and of a forming batch survive a kill, and each completes once', async () => {
  await using t = await setup()
  await t.mill.queues.limit('default', { concurrency: 11 })
  const retry = { backoff: { type: 'fixed', base: '10ms' } } as const
  await t.mill.enqueueMany(index, numbers(20), { lease: '3s', retry })
  const args = [PROGRAM, JSON.stringify({ url: t.url, schema: t.schema })]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  onTestFinished(() => void child.kill('SIGKILL'))
  expect((await once(child, 'message'))[0]).toBe(8)
  await untilRows(t, 'leases', 11)
  child.kill('SIGKILL')

  const inputs: number[] = []
  const worker = t.mill.worker()
  await worker.handleMany(index, (jobs) => void inputs.push(...inputsOf(jobs)), { size: 8 }).start()
  await untilRows(t, `finished where state = 'completed'`, 20)
  expect(inputs.toSorted((a, b) => a - b)).toEqual(numbers(20))
  await untilRows(t, `journal where outcome = 'stale-recovered'`, 11)
  await assertEachJobInOneTable(t.sql, t.schema)
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test.each([
  [3, [7]],
  [2, [7]],
  [1, numbers(50)],
])(
  'with crashes: %i a job that kills its process ends only itself and at-most-once jobs',
  async (crashes, dead) => {
    await using t = await setup()
    const retry = { crashes, backoff: { type: 'fixed', base: '10ms', jitter: 0 } } as const
    await t.mill.enqueueMany(index, numbers(50), { lease: '2s', retry })
    const args = [CRASHING_PROGRAM, JSON.stringify({ url: t.url, schema: t.schema })]
    for (let crash = 0; crash <= crashes; crash += 1) {
      const child = spawn(process.execPath, args, {
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      })
      onTestFinished(() => void child.kill('SIGKILL'))
      if (crash < crashes) await once(child, 'exit')
    }
    await until(async () => (await countRows(t.sql, t.schema)).finished === 50, { ms: 60_000 })
    const { rows } = await t.sql.query(
      `select payload, run from all_jobs where state = 'dead' order by payload::text::int`,
    )
    expect(rows).toEqual(dead.map((payload) => ({ payload, run: crashes })))
  },
)
