import { enforceCountGuards } from '../compare/goals.ts'
import { installPeers } from '../compare/install.ts'
import { environmentText } from '../compare/tables.ts'
import { environmentOf } from '../environment.ts'
import { startMeasuredServer } from '../measured-server.ts'
import type { ProductionOptions } from './options.ts'
import { caseText, goalsText, judgeGoals, summaryText, unstableRates } from './report.ts'
import { canRun, PRODUCTION_SETTINGS, runProduction } from './run.ts'

/**
 * `npm run bench -- production`: what a job costs with keys, caps, transactions, many workers or a
 * network, beside the peers. Only ratios within one run count. It also runs the cases of `limits`.
 */
export async function benchProduction(options: ProductionOptions): Promise<void> {
  const { cases, contenders, rounds, backlog } = options
  const peers = contenders.filter(({ system }) => system !== 'millrace')
  const variants = cases.flatMap((each) => each.variants)
  if (peers.some((peer) => variants.some((variant) => canRun(peer, variant)))) installPeers()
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
    },
  })
  const goals = judgeGoals(cases, samples)
  failures.push(
    ...enforceCountGuards(goals.map((goal) => ({ ...goal, what: `${goal.case}: ${goal.what}` }))),
    ...unstableRates(samples),
  )
  if (failures.length > 0) process.exitCode = 1
  const text = options.json
    ? JSON.stringify({ environment, rounds, backlog, samples, goals, failures })
    : [
        environmentText(environment, [`rounds: ${rounds}, medians; ${options.sizes}`]),
        ...cases.map((each) => caseText(each, samples)),
        summaryText(cases, samples),
        options.notes,
        ...failures.map((failure) => `FAILED: ${failure}`),
        goalsText(goals),
      ]
        .filter((part) => part !== '')
        .join('\n\n')
  process.stdout.write(`${text}\n`)
}
