import { expect, test } from 'vitest'
import { claimingWorkers, defineJob, typed } from '../../../src/index.ts'
import type { Worker, WorkerOptions } from '../../../src/index.ts'
import { metrics } from '../../../src/metrics/index.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'

const send = defineJob('send', { input: typed<number>(), queue: 'mail-eu', lease: '1h' })

interface Scene extends Pick<ManualSetup, 'mill' | 'sql' | 'clock'> {
  readonly runs: ReturnType<typeof gate>
}

interface Case {
  readonly name: string
  readonly arrange: (scene: Scene) => Promise<unknown>
  readonly expected: Awaited<ReturnType<typeof readViews>>
}

const SERVED = { explain: [], findings: [], gauge: 1, claiming: 1, alive: 1 }
const FULL = { ...SERVED, explain: ['worker-full'], findings: ['workers-full'] }
const UNSERVED = {
  explain: ['no-worker'],
  findings: ['no-worker'],
  gauge: 0,
  claiming: 0,
  alive: 0,
  busy: 0,
  held: [0],
}

const CASES: readonly Case[] = [
  {
    name: 'a batch with more jobs than slots',
    arrange: (scene) => runBatch(scene, 50),
    expected: { ...SERVED, busy: 1, held: [50] },
  },
  {
    name: 'a batch with as many jobs as slots',
    arrange: (scene) => runBatch(scene, 10),
    expected: { ...SERVED, busy: 10, held: [10] },
  },
  {
    name: 'a worker whose report missed a claim in progress',
    async arrange(scene) {
      await runJobs(scene, 2, { concurrency: 2 })
      await scene.sql.query(`update workers set busy = 1, seen_at = seen_at + interval '1 second'`)
    },
    expected: { ...FULL, busy: 2, held: [2] },
  },
  {
    name: 'a worker with prefetched jobs',
    async arrange(scene) {
      const worker = await runJobs(scene, 2, { concurrency: 2 })
      await nextReport(scene)
      // Real prefetching depends on measured run times. In the tables, it is only further leases.
      await claimManually(scene, 3)
      await scene.sql.query('update leases set worker = $1', [worker.id])
    },
    expected: { ...FULL, busy: 2, held: [5] },
  },
  {
    name: 'a pattern at its limit',
    arrange: (scene) => runJobs(scene, 1, { queues: { 'mail-*': 1 } }),
    expected: { ...FULL, explain: ['queue-at-cap'], busy: 1, held: [1] },
  },
  {
    name: 'a pattern for other queues',
    arrange: (scene) => runJobs(scene, 0, { queues: ['sms-*'] }),
    expected: { ...UNSERVED, alive: 1 },
  },
  {
    name: 'a paused worker',
    arrange: async (scene) => (await runJobs(scene, 0)).pause(),
    expected: { ...UNSERVED, alive: 1 },
  },
  {
    name: 'a stopped worker',
    arrange: async (scene) => (await runJobs(scene, 0)).stop(),
    expected: UNSERVED,
  },
  {
    name: 'a worker without a report for two minutes',
    async arrange(scene) {
      await runJobs(scene, 1, { concurrency: 1 })
      await scene.sql.query(`update workers set seen_at = seen_at - interval '2 minutes'`)
    },
    expected: { ...UNSERVED, held: [1] },
  },
  {
    name: 'a manual claim',
    arrange: (scene) => claimManually(scene, 1),
    expected: { ...SERVED, claiming: 0, alive: 0, busy: 0, held: [1] },
  },
  {
    name: 'the time between two manual claims',
    async arrange(scene) {
      for (const job of await claimManually(scene, 1)) await job.complete()
      scene.clock.advance(10_000)
      await untilRow(scene, 'rollups where completed = 1')
    },
    expected: { ...UNSERVED, findings: [], held: [] },
  },
]

const QUICK_CASES = new Set([
  'a batch with more jobs than slots',
  'a paused worker',
  'a manual claim',
])

for (const { name, arrange, expected } of CASES) {
  test(`each view shows ${name} as documented`, slowUnless(QUICK_CASES.has(name)), async () => {
    await using t = await manualSetup()
    using runs = gate()
    await arrange({ ...t, runs })
    const { id } = await t.mill.enqueue(send, 0)
    // Findings ignore a short wait.
    await t.sql.query('update ready set due_at = $1', [new Date(t.clock.now() - 90_000)])
    expect(await readViews(t, id)).toEqual(expected)
  })
}

async function readViews({ mill }: ManualSetup, id: string) {
  const workers = await mill.workers.list()
  const { alive, busy } = (await mill.jobs.stats()).workers
  const text = await metrics(mill).text()
  return {
    explain: (await mill.jobs.explain(id)).reasons.map(({ code }): string => code),
    findings: (await mill.health.attention()).map(({ code }): string => code),
    gauge: Number(/^millrace_claiming_workers\S+ (\d+)/m.exec(text)?.[1]),
    claiming: claimingWorkers(workers)('mail-eu', 'send'),
    alive,
    busy,
    held: workers.map((worker) => worker.busy),
  }
}

async function runJobs(scene: Scene, count: number, options: WorkerOptions = {}): Promise<Worker> {
  await enqueue(scene, count)
  const worker = scene.mill.worker({ ahead: 0, ...options })
  await worker.handle(send, () => scene.runs.enter('job')).start()
  await until(() => scene.runs.now === count)
  await untilRow(scene, 'workers')
  return worker
}

// The handler's limit, which workers do not report, keeps a further job pending although slots are free.
async function runBatch(scene: Scene, size: number): Promise<void> {
  await enqueue(scene, size)
  const worker = scene.mill.worker({ concurrency: 10 })
  await worker.handleMany(send, () => scene.runs.enter('batch'), { size, concurrency: 1 }).start()
  await until(() => scene.runs.now === 1)
  await untilRow(scene, 'workers')
  await nextReport(scene)
}

async function claimManually(scene: Scene, limit: number) {
  await enqueue(scene, limit)
  return scene.mill.claim({ kinds: [send], limit })
}

async function nextReport({ clock, sql }: Scene): Promise<void> {
  clock.leap(60_000)
  await until(async () => {
    const { rowCount } = await sql.query('select from workers where seen_at > $1', [new Date(NOON)])
    return rowCount === 1
  })
}

const enqueue = ({ mill }: Scene, length: number) =>
  mill.enqueueMany(
    send,
    Array.from({ length }, (_, index) => index),
  )

const untilRow = ({ sql }: Scene, source: string) =>
  until(async () => (await sql.query(`select from ${source}`)).rowCount === 1)
