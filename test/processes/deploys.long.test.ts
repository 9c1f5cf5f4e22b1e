import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type { EnqueueOptions, WorkerOptions } from '../../src/index.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  countRows,
  setup,
} from '../support/mill.ts'
import { isShortRun } from '../support/short-run.ts'
import { until } from '../support/until.ts'

const RESTARTS = isShortRun ? 8 : 20
const JOBS = 100 * RESTARTS
const SLOTS = 5
const program = fileURLToPath(new URL('http-worker.mjs', import.meta.url))
const post = defineJob('post', { input: typed<number>() })

/** Counts requests. It responds only to as many as are allowed, so that each restart meets open requests on any machine. */
async function startReceiver() {
  const requests: number[] = []
  const waiting: (() => void)[] = []
  let allowed = 0
  function allow(count: number) {
    allowed += count
    for (; allowed > 0 && waiting.length > 0; allowed -= 1) waiting.shift()?.()
  }
  const server = createServer((request, response) => {
    requests.push(Number(request.url?.slice(1)))
    waiting.push(() => response.end())
    allow(0)
  }).listen(0, '127.0.0.1')
  server.keepAliveTimeout = 300_000
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const address = server.address()
  const target = `http://127.0.0.1:${typeof address === 'object' ? address?.port : ''}`
  return { target, requests, allow, isHolding: () => waiting.length > 0 }
}

function startWorker(settings: object) {
  const child = spawn(process.execPath, [program, JSON.stringify(settings)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const calls: { n: number; run: number }[] = []
  createInterface(child.stdout).on('line', (line) => {
    const [n = -1, run = -1] = line.split(' ').map(Number)
    calls.push({ n, run })
  })
  return { child, calls, closed: once(child, 'close') }
}

/** Each round starts a worker, and sends `signal` to the previous one while both are busy. */
async function deploy(
  signal: NodeJS.Signals,
  options: WorkerOptions,
  optionsOf: (n: number) => EnqueueOptions,
) {
  await using bench = await setup()
  const { mill, url, sql, schema } = bench
  const { target, requests, allow, isHolding } = await startReceiver()
  await mill.enqueueMany(
    post,
    Array.from({ length: JOBS }, (_, n) => n),
    optionsOf,
  )
  const settings = { url, schema, target, options: { ...options, concurrency: SLOTS } }
  let old = startWorker(settings)
  const workers = [old]
  await until(() => old.calls.length)
  for (let round = 0; round < RESTARTS; round += 1) {
    const next = startWorker(settings)
    workers.push(next)
    await until(() => next.calls.length)
    allow(60)
    await until(isHolding)
    const { child, closed } = old
    child.kill(signal)
    await until(
      () => {
        // Only while the old worker has jobs, or a slow exit would let the new one use up the rest.
        return sql
          .query('select from leases where worker like $1', [`%:${child.pid}:%`])
          .then(({ rowCount }) => {
            if (signal === 'SIGKILL' || rowCount === 0) return true
            allow(2)
            return false
          })
      },
      { every: 50 },
    )
    await closed
    old = next
  }
  allow(Infinity)
  await until(async () => (await countRows(sql, schema)).finished === JOBS)
  old.child.kill('SIGTERM')
  await old.closed
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
  const { rows: jobs } = await sql.query(
    'select payload as n, state, failures, worker from all_jobs',
  )
  const dead = jobs.filter(({ state }) => state === 'dead')
  return { requests, jobs, dead, calls: workers.flatMap(({ calls }) => calls) }
}

test('rolling restarts repeat no request and cause no failure', async () => {
  const { requests, jobs, calls } = await deploy('SIGTERM', {}, () => ({
    retry: { failures: 1, crashes: 2 },
  }))
  expect([requests.length, new Set(requests).size]).toEqual([JOBS, JOBS])
  expect(jobs.filter(({ state, failures }) => state !== 'completed' || failures > 0)).toEqual([])
  expect(calls.filter(({ run }) => run !== 1)).toEqual([])
})

test.each([
  ['every job', 1],
  ['every 25th job', 25],
])(
  'kills repeat no at-most-once request, and only jobs with a slot are dead: %s',
  async (_title, every) => {
    const isOnce = (n: number) => n % every === 0
    const { requests, jobs, dead, calls } = await deploy('SIGKILL', {}, (n) => ({
      lease: '6s',
      retry: { failures: 1, crashes: isOnce(n) ? 1 : 100, backoff: { type: 'fixed', base: 1 } },
    }))
    const single = requests.filter(isOnce)
    expect(new Set(single).size).toBe(single.length)
    expect(jobs.filter(({ n, state }) => state === 'completed' && !requests.includes(n))).toEqual(
      [],
    )
    expect(dead.filter(({ n }) => !isOnce(n))).toEqual([])
    // A kill may come between the claim for a free slot and the call.
    const unstarted = dead.filter((job) => !calls.some(({ n }) => n === job.n))
    for (const { worker } of unstarted) {
      expect(unstarted.filter((job) => job.worker === worker).length).toBeLessThanOrEqual(SLOTS)
    }
    expect(dead.length).toBeGreaterThanOrEqual(every === 1 ? 1 : 0)
    process.stdout.write(
      `${single.length} at-most-once requests, ${dead.length} dead, ${unstarted.length} of them before the call\n`,
    )
  },
)
