import { startServer } from '../support/postgres-server.ts'
import { chaos } from './chaos/chaos.ts'
import { chaosText } from './chaos/report.ts'
import { combinedScenario } from './combined/scenario.ts'
import { violationsOf } from './processes/check.ts'
import { dashboardScenario } from './dashboard/scenario.ts'
import { backlogScenario, scaleScenario, snapshotScenario } from './load/gates.ts'
import { failover, failoverText } from './failover/failover.ts'
import { checkHistory } from './history/check.ts'
import { countsText, lifecycle } from './lifecycle.ts'
import { limitsScenario } from './limits/limits.ts'
import { migrationsUnderLoad, rollouts } from './migrations/scenario.ts'
import { parseTortureArgs, USAGE } from './options.ts'
import type { TortureArgs } from './options.ts'
import { processes } from './processes/processes.ts'
import { dayText, isExact, schedules } from './schedules/schedules.ts'
import { storm } from './processes/storm.ts'
import type { StormOptions } from './processes/storm.ts'
import { stormText } from './streams/evidence.ts'
import { streams } from './streams/streams.ts'
import { summaryText } from './processes/summary.ts'
import { workflowsScenario } from './workflows/scenario.ts'

/** Resolves to whether the scenario passed. */
type Scenario = (args: TortureArgs, print: (line: string) => void) => Promise<boolean>

const SCENARIOS: ReadonlyMap<string, Scenario> = new Map([
  ['combined', combinedScenario],
  ['processes', processesScenario],
  ['lifecycle', lifecycleScenario],
  ['schedules', schedulesScenario],
  ['streams', streamsScenario],
  ['workflows', workflowsScenario],
  ['limits', limitsScenario],
  ['migrations', migrationsScenario],
  ['rollout', rolloutScenario],
  ['failover', failoverScenario],
  ['chaos', chaosScenario],
  ['backlog', backlogScenario],
  ['snapshot', snapshotScenario],
  ['scale', scaleScenario],
  ['dashboard', dashboardScenario],
])

async function processesScenario(args: TortureArgs): Promise<boolean> {
  const minutes = args.number('minutes', 5)
  const options = {
    seed: seedOf(args),
    durationMs: minutes * 60_000,
    workers: args.number('workers', 3),
    perSecond: args.number('rate', 300),
    leaseMs: args.number('lease', 3_000),
  }
  print(`torture: processes, seed ${options.seed}, ${minutes} minutes`)
  return runStorm(options)
}

async function runStorm(options: StormOptions): Promise<boolean> {
  // Durable, since it is crashed: acknowledged writes must survive.
  const server = await startServer({ settings: { fsync: 'on', max_connections: '200' } })
  try {
    const all = await processes(await server.createDatabase('torture'), { concurrency: 50 })
    try {
      await storm(server, all, options)
      await all.untilDrained(DRAIN_TIMEOUT_MS).catch(print)
      const evidence = await all.evidence()
      const violations = [...violationsOf(evidence), ...checkHistory(evidence.facts)]
      print(summaryText(evidence, violations))
      return violations.length === 0
    } finally {
      await all.close()
    }
  } finally {
    await server.close()
  }
}

async function lifecycleScenario(args: TortureArgs): Promise<boolean> {
  const options = { seed: seedOf(args), sequences: args.number('sequences', 2_000) }
  print(`torture: lifecycle, seed ${options.seed}, ${options.sequences} sequences`)
  try {
    print(countsText(await lifecycle(options)))
    return true
  } catch (error) {
    print(error instanceof Error ? error.message : error)
    return false
  }
}

async function schedulesScenario(args: TortureArgs): Promise<boolean> {
  const [hours, kills] = [args.number('hours', 24), args.number('kills', 60)]
  const options = { seed: seedOf(args), hours, kills, processes: 5, workers: 2 }
  print(`torture: schedules, seed ${options.seed}, ${hours} hours`)
  const report = await schedules(options)
  print(dayText(report))
  return isExact(report)
}

async function streamsScenario(args: TortureArgs): Promise<boolean> {
  const minutes = args.number('minutes', 5)
  const options = {
    seed: seedOf(args),
    durationMs: minutes * 60_000,
    publishers: 10,
    maxKillIntervalMs: 4_000,
  }
  print(`torture: streams, seed ${options.seed}, ${minutes} minutes`)
  const report = await streams(options)
  print(stormText(report))
  return report.violations.length === 0
}

async function migrationsScenario(args: TortureArgs): Promise<boolean> {
  const options = {
    seed: seedOf(args),
    workers: args.number('workers', 3),
    perSecond: args.number('rate', 500),
    leaseMs: args.number('lease', 3_000),
    jobs: args.number('jobs', 5_000),
  }
  print(`torture: migrations, seed ${options.seed}, ${options.workers} workers of each version`)
  return migrationsUnderLoad(options, print)
}

async function rolloutScenario(args: TortureArgs): Promise<boolean> {
  const options = { seed: seedOf(args), jobs: args.number('jobs', 300) }
  print(`torture: rollout, seed ${options.seed}`)
  return rollouts(options, print)
}

async function failoverScenario(args: TortureArgs): Promise<boolean> {
  const [kills, leaseMs] = [args.number('kills', 5), args.number('lease', 3_000)]
  const isSynchronous = !args.hasControl
  const how = { isSynchronous, isHung: args.isHung }
  const options = { seed: seedOf(args), kills, betweenMs: 4_000, leaseMs, ...how }
  print(`torture: failover, seed ${options.seed}, ${kills} kills`)
  const report = await failover(options)
  print(failoverText(report))
  return (report.violations.length === 0) === isSynchronous
}

async function chaosScenario(args: TortureArgs): Promise<boolean> {
  const minutes = args.number('minutes', 10)
  const [seed, workers] = [seedOf(args), args.number('workers', 3)]
  print(`torture: chaos, seed ${seed}, ${minutes} minutes`)
  const load = {
    workers,
    producers: 2,
    intervalMs: 60,
    connections: args.number('connections', undefined),
  }
  const report = await chaos({ seed, durationMs: minutes * 60_000, ...load, isShort: false })
  print(chaosText(report))
  return report.violations.length === 0
}

const DRAIN_TIMEOUT_MS = 180_000

function seedOf(args: TortureArgs): number {
  return args.number('seed', Date.now() % 1_000_000)
}

function print(line: unknown): void {
  process.stdout.write(`${String(line)}\n`)
}

/** `npm run torture`: scenario after scenario, all of them even after one that failed. */
async function main(args: TortureArgs): Promise<void> {
  const chosen = args.scenarios.map((name) => SCENARIOS.get(name))
  if (args.isHelp || chosen.includes(undefined)) {
    print(USAGE)
    process.exitCode = args.isHelp ? 0 : 2
    return
  }
  for (const scenario of chosen) {
    if ((await scenario?.(args, print)) === false) process.exitCode = 1
  }
}

await main(parseTortureArgs(process.argv.slice(2)))
