import { installPeers } from '../compare/install.ts'
import { environmentText } from '../compare/tables.ts'
import { environmentOf } from '../environment.ts'
import { startMeasuredServer } from '../measured-server.ts'
import type { ProductionOptions } from './options.ts'
import { caseText, goalsText, judgeGoals } from './report.ts'
import { PRODUCTION_SETTINGS, runProduction } from './run.ts'

/**
 * `npm run bench -- production`: what a job costs with keys, caps, transactions, many workers or a
 * network, beside the peers. Only ratios within one run count.
 */
export async function benchProduction(options: ProductionOptions): Promise<void> {
  const { cases, contenders, rounds, backlog } = options
  const hasPeers = cases.some(({ variants }) =>
    variants.some((each) => each.isMillraceOnly !== true),
  )
  if (hasPeers && contenders.some(({ system }) => system !== 'millrace')) installPeers()
  await using server = await startMeasuredServer(PRODUCTION_SETTINGS)
  const environment = await environmentOf(server)
  const failures: string[] = []
  const samples = await runProduction(server, options, {
    sample({ case: name, variant, contender }, seconds) {
      process.stderr.write(`${name}, ${variant}, ${contender}: took ${seconds.toFixed(1)} s\n`)
    },
    failure(what, error) {
      failures.push(`${what}: ${error instanceof Error ? error.message : String(error)}`)
      process.stderr.write(`failed: ${failures.at(-1)}\n`)
      process.exitCode = 1
    },
  })
  const goals = judgeGoals(cases, samples)
  const text = options.json
    ? JSON.stringify({ environment, rounds, backlog, samples, goals, failures })
    : [
        environmentText(environment, [`rounds: ${rounds}, medians; backlog: ${backlog} jobs`]),
        ...cases.map((each) => caseText(each, samples)),
        NOTES,
        ...failures.map((failure) => `FAILED: ${failure}`),
        goalsText(goals),
      ].join('\n\n')
  process.stdout.write(`${text}\n`)
}

// What a reader must know to judge the tables.
const NOTES = `### How it was measured

- Statements, rows, bytes and CPU are per job, and include the producer where one runs. Statements are the top-level calls in pg_stat_statements, BEGIN and COMMIT included.
- Rows read are index entries and rows of sequential scans. Backends report them late, so they cover the whole life of the clients, start and warm-up included, divided by all jobs of that time.
- Bytes and connections are counted at the sockets of the clients. There is a proxy only where a round trip is named; it shares the cores with the server and the clients.
- The workers of a fleet share one process, each with its own client. Windows last a few seconds, so Node's CPU includes compilation.
- Jobs at a fixed rate do not wait for each other. A system that cannot keep up claims them in batches, which lowers its cost per job: see its p50.
- Variants that mostly wait run once: user-sql, connections, frozen workers, the idle worker and soak. In connections the costs include the idle time.
- graphile-worker has no caps per kind. In front of a backlog it has a local queue of 500 jobs and batches completions; pg-boss fetches 20 jobs for each slot. Their transactions there do not include the completion of the job.
- A duplicate key replaces the waiting job in Millrace and graphile-worker; pg-boss drops the call.`
