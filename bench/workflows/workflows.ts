import { redisLine } from '../compare/compare.ts'
import { cell, countedRounds, environmentText } from '../compare/tables.ts'
import { environmentOf } from '../environment.ts'
import { startMeasuredServer } from '../measured-server.ts'
import { goalsText } from './goals.ts'
import type { Gap, Results } from './goals.ts'
import { measure } from './measure.ts'
import type { Bench, Sample } from './measure.ts'
import type { WorkflowOptions } from './options.ts'
import type { System } from './parts.ts'
import peers from './peers/package.json' with { type: 'json' }
import { planOf } from './plan.ts'
import { setUp } from './setup.ts'
import type { Setup } from './setup.ts'

// The extension records nothing until a task switches query ids on for its databases.
const STATEMENT_TIMES = { shared_preload_libraries: 'pg_stat_statements', compute_query_id: 'off' }

/** `npm run bench -- workflows`: the goals for workflows, measured in turns on one server. */
export async function benchWorkflows(options: WorkflowOptions): Promise<void> {
  const setup = setUp(new Set(planOf(options).map(({ system }) => system)), options)
  await using server = await startMeasuredServer(STATEMENT_TIMES)
  const environment = await environmentOf(server)
  const results = await takeTurns({ server, options, ...setup })
  const text = options.json
    ? JSON.stringify({ environment, options, ...results })
    : [
        environmentText(environment, versionLines(results)),
        `### Goals (${countedRounds(options.rounds)})`,
        goalsText(results, options),
        NOTES,
      ].join('\n\n')
  process.stdout.write(`${text}\n`)
}

async function takeTurns(bench: Bench & Setup): Promise<Results> {
  const samples: Sample[] = []
  const gaps: Gap[] = []
  for (const turn of planOf(bench.options)) {
    if (gaps.some(({ part, system }) => part === turn.part && system === turn.system)) continue
    const reason = bench.obstacles.get(turn.system)
    if (reason !== undefined) {
      gaps.push({ ...turn, reason })
      continue
    }
    try {
      const start = performance.now()
      const sample = await measure(bench, turn)
      samples.push(sample)
      printProgress(sample, performance.now() - start)
    } catch (error) {
      gaps.push({ ...turn, reason: `${turn.system} failed, see above` })
      process.stderr.write(`${String(error)}\n`)
      process.exitCode = 1
    }
  }
  return { samples, gaps }
}

function printProgress({ part, system, ...figures }: Sample, elapsedMs: number): void {
  const fields = Object.entries(figures).flatMap(([name, value]) =>
    value === null ? [] : `${name} ${cell(value, 'p50')}`,
  )
  process.stderr.write(
    `${part}: ${system}: ${fields.join(', ')} (${(elapsedMs / 1_000).toFixed(1)} s)\n`,
  )
}

const PACKAGES: Readonly<Record<System, readonly (keyof typeof peers.dependencies)[]>> = {
  millrace: [],
  dbos: ['@dbos-inc/dbos-sdk'],
  absurd: ['absurd-sdk'],
  vercel: ['workflow', '@workflow/world-postgres'],
  bullmq: ['bullmq'],
}

function versionLines({ samples }: Results): readonly string[] {
  const names = new Set(samples.flatMap(({ system }) => PACKAGES[system]))
  const versions = [...names].map((name) => `${name} ${peers.dependencies[name]}`)
  return [
    ...(names.has('bullmq') ? [redisLine()] : []),
    ['Millrace from dist', ...versions].join(', '),
  ]
}

const NOTES = `### How it was measured

- Each measurement has a new process and an empty database, and warms up first. It counts only if the calls of the handlers and the records in the database match the work that was given. Configurations are in bench/workflows/millrace.mjs and bench/workflows/peers.
- steps: each caller starts one workflow, and the next when the third step is called. The clock stops when the database has all as completed. DBOS runs them without a queue, its fastest way. Callers and worker share one process.
- commit: one workflow alternates between an empty step and a prepared insert into a table with a primary key.
- signal: one process alternates between a signal to a suspended workflow and an enqueue. The worker is idle, in another process.
- children: from the enqueue of the parent to its first line after the children. A crash of BullMQ's Redis loses what it acknowledged.
- restart: an iteration is a receive, a step and a restart. Bursts of the old loop alternate with those of young ones.
- sleepers: drains alternate between two vacuumed databases. One has the sleeping workflows, in the same queue. The figure is the server's time in the claim statements, from pg_stat_statements.
- output: each job emits from one step, and has one reader in another process. A job awaits each write, so a slow system emits fewer chunks. Server CPU includes the reads.
- readers: each has read one chunk of its own unfinished job. No worker runs. The figures are from pg_stat_statements and pg_stat_activity.
- crash: the worker is killed when the reader has a quarter of the answer, and a new one repeats the step. Millrace's reader applies resets.
- Machines are noisy: compare within one run only. "rounds" has the lowest and the highest ratio of a round.`
