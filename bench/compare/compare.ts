import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { environmentOf } from '../environment.ts'
import { startMeasuredServer } from '../measured-server.ts'
import { SYSTEMS } from './contenders.ts'
import { enforceCountGuards, GOALS, goalsText } from './goals.ts'
import { installPeers } from './install.ts'
import type { CompareOptions } from './options.ts'
import { runComparison, SHARE } from './run.ts'
import type { Sample } from './samples.ts'
import { environmentText, tablesText, unstableMeasurements } from './tables.ts'

/**
 * `npm run bench -- peers` and `-- limit`: the same jobs on the same server for Millrace and for
 * others, each measurement in a new process on an empty database. Only ratios within one run count.
 */
export async function benchCompare(options: CompareOptions): Promise<void> {
  if (options.systems.some((system) => SYSTEMS[system].isPeer)) installPeers()
  const server = await startMeasuredServer()
  try {
    const environment = await environmentOf(server)
    const failures: string[] = []
    const samples = await runComparison(server, options, {
      sample: printProgress,
      failure(what, error) {
        failures.push(`${what}: ${error instanceof Error ? error.message : String(error)}`)
        process.stderr.write(`failed: ${failures.at(-1)}\n`)
      },
    })
    const goals = GOALS.map((goal) => ({ ...goal, measured: goal.measure(samples) }))
    failures.push(...enforceCountGuards(goals), ...unstableMeasurements(samples))
    if (failures.length > 0) process.exitCode = 1
    const text = options.json
      ? JSON.stringify({ environment, options, samples, failures })
      : [
          environmentText(environment, headerLines(options)),
          tablesText(samples),
          NOTES,
          ...failures.map((failure) => `FAILED: ${failure}`),
          goalsText(samples),
        ].join('\n\n')
    process.stdout.write(`${text}\n`)
  } finally {
    await server.close()
  }
}

// What a reader must know to judge the tables.
const NOTES = `### How it was measured

- V8 compiles in the first seconds of a process, on a thread that takes a processor from the server. So a drain first runs as many jobs as it times, a bulk writes its first fifth before the clock starts, and callers, also those whose jobs' waits are measured, call for five seconds. The drain with defaults begins cold.
- The tables are analyzed after they are filled.
- A drain's rate is that of the jobs between two handler calls. CPU is from before the worker starts until it has stopped, so that the last record counts.
- The server has huge pages where this process may reserve them (root, on Linux), and gives them back at the end: see huge_pages above.
- Configurations are in bench/compare/millrace.mjs, bench/peers/*.mjs and bench/limit/bare-loop.mjs. graphile-worker keeps no completed jobs; pg-boss keeps it and has one handler call per batch; BullMQ keeps it in memory, and a crash of its Redis loses what it acknowledged.
- "Nothing kept" is Millrace's \`keep: { completed: 0 }\`: the record is written and removed by later housekeeping, which is not in the window.
- WAL per job of a drain is that of the enqueue in bulk and the drain together, after a checkpoint.
- A steady load is ${SHARE * 100} % of what the contender can do of both at once, 1 / (1 / drain + 1 / bulk), or what --rate says. Waits begin at the instant a job was meant to be enqueued.
- RSS is the peak of a process that only drains. Machines are noisy: compare within one run only.`

function headerLines(options: CompareOptions): readonly string[] {
  const { jobs, rounds, systems } = options
  const redis = systems.includes('bullmq') ? [redisLine()] : []
  return [
    ...redis,
    versionsLine(options),
    `${jobs} jobs in a drain, one worker process, a fresh process and database for each measurement, in turns; rounds: ${rounds}`,
  ]
}

export function redisLine(): string {
  const { stdout } = spawnSync('redis-server', ['--version'], { encoding: 'utf8' })
  const version = /v=(\S+)/.exec(stdout)?.[1] ?? 'unknown'
  return `Redis ${version}, nothing on disk (save "", appendonly no)`
}

function versionsLine({ systems }: CompareOptions): string {
  const text = readFileSync(new URL('../peers/package.json', import.meta.url), 'utf8')
  const versions = systems.flatMap((system) => {
    const version = new RegExp(`"${system}": "(.+?)"`).exec(text)?.[1]
    return version === undefined ? [] : [`${system} ${version}`]
  })
  return ['Millrace from dist', ...versions].join(', ')
}

function printProgress({ phase, contender, figures }: Sample): void {
  const fields = Object.entries(figures).map(([name, value]) => `${name} ${short(value)}`)
  process.stderr.write(`${phase}: ${contender}: ${fields.join(', ')}\n`)
}

function short(value: number | null): string {
  return value === null ? '–' : String(Number(value.toPrecision(4)))
}
