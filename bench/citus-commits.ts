// The cost of two-phase commit and its barrier: node bench/citus-commits.ts
import { Client } from 'pg'
import { sum } from '../src/core/numbers.ts'
import { defineJob, open } from '../src/index.ts'
import { startCluster } from '../test/citus/cluster.ts'
import { watchStatements } from '../test/support/statements.ts'
import { serverCpuMs } from './server-cpu.ts'

const ship = defineJob('ship')
const cluster = await startCluster()
const { coordinator, nodes } = cluster
const db = new Client(coordinator.url())
const cpuMs = (): readonly [number, number] => [
  serverCpuMs(coordinator.pid) ?? 0,
  sum(nodes.map(({ pid }) => serverCpuMs(pid) ?? 0)),
]

async function run(schema: 'one_phase' | 'two_phase'): Promise<void> {
  const mill = await open(coordinator.url(), { schema, migrate: 'auto', logger: false })
  if (schema === 'one_phase')
    await db.query('drop function one_phase.record_commit, one_phase.confirm_commits cascade')
  const statements = watchStatements(schema)
  let onRun: (() => void) | undefined
  const worker = mill.worker({ concurrency: 50 }).handle(ship, () => onRun?.())
  const runs = (count: number): Promise<void> =>
    new Promise((resolve) => {
      let left = count
      onRun = () => ((left -= 1) === 0 ? resolve() : undefined)
    })

  async function order(id: number): Promise<void> {
    await db.query('begin')
    await db.query('insert into orders values ($1)', [id])
    await mill.in(db).enqueue(ship)
    await db.query('commit')
  }

  async function measure(
    name: string,
    jobs: number,
    work: (jobs: number) => Promise<unknown>,
  ): Promise<void> {
    const [before, sent] = [cpuMs(), statements.names.length]
    await work(jobs)
    const [own, others] = cpuMs().map((ms, index) =>
      ((ms - (before[index] ?? 0)) / jobs).toFixed(2),
    )
    const checks =
      statements.names.slice(sent).filter((each) => each === 'confirm_commits').length / jobs
    process.stdout.write(
      `${schema}, ${name}: coordinator ${own} ms, nodes ${others} ms, ${checks} checks per job\n`,
    )
  }

  await measure('order and enqueue', 2_000, async (jobs) => {
    for (let id = 0; id < jobs; id += 1) await order(id)
  })
  await measure('run the backlog', 2_000, (jobs) => Promise.all([runs(jobs), worker.start()]))
  await measure('order and run, one at a time', 200, async (jobs) => {
    for (let id = 0; id < jobs; id += 1) await Promise.all([runs(1), order(id)])
  })
  await measure('order and run, continuously', 2_000, async (jobs) => {
    const done = runs(jobs)
    for (let id = 0; id < jobs; id += 1) await order(id)
    await done
  })
  await measure('enqueue and run, no transaction', 10_000, (jobs) =>
    Promise.all([runs(jobs), ...Array.from({ length: jobs }, () => mill.enqueue(ship))]),
  )
  await mill.close()
}

try {
  await db.connect()
  await db.query(`create table orders (id int); select create_distributed_table('orders', 'id')`)
  await run('one_phase')
  await run('two_phase')
} finally {
  await db.end()
  await cluster.close()
}
