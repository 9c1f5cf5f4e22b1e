import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { migrations } from 'millrace'
import type { TestServer } from '../test/support/postgres-server.ts'
import { runSql } from '../test/support/sql.ts'
import { parseCount } from './compare/options.ts'
import { startMeasuredServer } from './measured-server.ts'
import { median } from './median.ts'
import { serverCpuMs } from './server-cpu.ts'

export const FLEET_USAGE = `usage: npm run bench -- fleet [--members <n>] [--seconds <n>] [--rounds <n>] [--before <built checkout>]
`

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const GOAL = { figure: 'Cores per 1 000 members', max: 0.1 }

type Figures = Readonly<Record<string, number>>

interface Task {
  readonly entry: string
  readonly schemas: readonly string[]
  readonly seconds: number
}

/** The cost of idle members with one worker. All rounds and builds use the same schemas. */
export async function benchFleet(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      members: { type: 'string', default: '200' },
      seconds: { type: 'string', default: '60' },
      rounds: { type: 'string', default: '1' },
      before: { type: 'string' },
    },
  })
  const length = parseCount('--members', values.members)
  const seconds = parseCount('--seconds', values.seconds)
  const rounds = parseCount('--rounds', values.rounds)
  const schemas = Array.from({ length }, (_, index) => `tenant_${index}`)
  const builds = [buildAt('this build', ROOT)]
  if (values.before !== undefined) builds.push(buildAt('before', values.before))
  if (process.platform !== 'linux') throw new Error('this benchmark reads /proc, so it needs Linux')

  await using server = await startMeasuredServer()
  await createMembers(server.url(), schemas)
  for (let round = 1; round <= rounds; round += 1) {
    for (const { name, entry, results } of builds) {
      results.push(await measure(server, { entry, schemas, seconds }))
      process.stderr.write(`round ${round}, ${name}: ${JSON.stringify(results.at(-1))}\n`)
    }
  }
  const medians = (figure: string): number[] =>
    builds.map(({ results }) => median(results.map((each) => each[figure] ?? Number.NaN)))
  printRow([`${length} idle members`, ...builds.map(({ name }) => name)])
  printRow(['---', ...builds.map(() => '--:')])
  for (const figure of Object.keys(builds[0]?.results[0] ?? {}))
    printRow([figure, ...medians(figure).map((value) => Number(value.toPrecision(3)))])
  const isMet = Number(medians(GOAL.figure)[0]) <= GOAL.max
  process.stdout.write(`\n${GOAL.figure} ≤ ${GOAL.max}: ${isMet ? 'met' : 'NOT MET'}\n`)
}

function printRow(cells: readonly (string | number)[]): void {
  process.stdout.write(`| ${cells.join(' | ')} |\n`)
}

function buildAt(name: string, root: string): { name: string; entry: string; results: Figures[] } {
  const path = resolve(root, 'dist/index.js')
  if (!existsSync(path)) throw new RangeError(`${path} is missing: run "npm run build" in ${root}`)
  return { name, entry: pathToFileURL(path).href, results: [] }
}

async function createMembers(url: string, schemas: readonly string[]): Promise<void> {
  const remaining = schemas.values()
  async function migrate(): Promise<void> {
    for (const schema of remaining) {
      await using tables = migrations(url, { schema })
      await tables.up()
    }
  }
  await Promise.all(Array.from({ length: 4 }, migrate))
  // Otherwise the server would do this during the first window.
  const catalogs = await runSql(
    url,
    `select tablename from pg_tables where schemaname = 'pg_catalog'`,
  )
  await runSql(url, `vacuum analyze ${catalogs.map((row) => String(row['tablename'])).join(', ')}`)
  await runSql(url, 'checkpoint')
}

async function measure(server: TestServer, task: Task): Promise<Figures> {
  const argument = JSON.stringify({ ...task, database: server.url() })
  const child = fork(resolve(ROOT, 'bench/fleet-idle.mjs'), [argument], {
    execArgv: ['--expose-gc'],
  })
  const exited = once(child, 'exit')
  async function receive<T>(): Promise<T> {
    const failed = exited.then(([code]) =>
      Promise.reject(new Error(`the worker ended with code ${code}`)),
    )
    const [message] = await Promise.race([once(child, 'message'), failed])
    return message
  }
  try {
    await receive()
    const before = Number(serverCpuMs(server.pid))
    child.send('go')
    const worker = await receive<Record<'statements' | 'cpuMs' | 'rss' | 'heapUsed', number>>()
    const serverMs = Number(serverCpuMs(server.pid)) - before
    const backends = await runSql(
      server.url(),
      `select pid from pg_stat_activity where application_name like 'millrace %'`,
    )
    const serverKb = backends.reduce((total, row) => total + privateKb(Number(row['pid'])), 0)
    child.send('go')
    const { waits } = await receive<{ waits: number[] }>()
    const memberSeconds = task.schemas.length * task.seconds
    return {
      [GOAL.figure]: (worker.cpuMs + serverMs) / memberSeconds,
      'Worker CPU per member and minute, ms': (60 * worker.cpuMs) / memberSeconds,
      'Server CPU per member and minute, ms': (60 * serverMs) / memberSeconds,
      'Statements per member and minute': (60 * worker.statements) / memberSeconds,
      'Worker RSS, MB': worker.rss / 1e6,
      'Worker heap, MB': worker.heapUsed / 1e6,
      'Server memory, MB': serverKb / 1_000,
      Connections: backends.length,
      'Median wait of a job, ms': median(waits),
      'Longest wait of a job, ms': Math.max(...waits),
    }
  } finally {
    child.kill('SIGKILL')
    await exited
  }
}

/** 0 if the connection has just closed. */
function privateKb(pid: number): number {
  if (!existsSync(`/proc/${pid}`)) return 0
  return Number(/Pss_Anon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1])
}
