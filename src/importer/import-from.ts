import { readRestrictions } from '../queues/limit-status.ts'
import { claimingWorkers } from '../worker/inspect/claiming-workers.ts'
import { createWorkers } from '../worker/inspect/workers.ts'
import { openBullmq } from './bullmq/source.ts'
import { checkImportOptions } from './options.ts'
import type { ImportOptions } from './options.ts'
import { openGraphileWorker } from './graphile-worker/source.ts'
import type { Kinds } from './kinds.ts'
import { declaredLimits } from './limits.ts'
import { moveJobs } from './move-jobs.ts'
import { moveSchedules } from './move-schedules.ts'
import type { OldQuery } from './old-tables.ts'
import { openPgBoss } from './pg-boss/source.ts'
import { createTally } from './report.ts'
import type { ImportReport, JobsReport, ScheduleReport } from './report.ts'
import { withTarget } from './target.ts'
import type { Target } from './target.ts'

const SOURCES = { 'pg-boss': openPgBoss, 'graphile-worker': openGraphileWorker, bullmq: openBullmq }

/**
 * Moves the schedules of another queue, and then the jobs that wait at that moment. It visits each job
 * once, so it terminates even if old producers keep enqueueing.
 */
export function importFrom(options: ImportOptions): Promise<ImportReport> {
  checkImportOptions(options)
  return withTarget(options, async (target) => {
    const source = await target.transaction(({ tables }) =>
      SOURCES[options.source](tables, { ...options, clock: target.clock }),
    )
    const rules = {
      ...options,
      queues: target.queues,
      isLargestFirst: options.source === 'pg-boss',
    }
    const context = { source, target, rules }
    const schedules = options.movesSchedules ? await moveSchedules(context) : []
    const batches = await target.transaction(async ({ tables }) => {
      await tables.query(allowScans)
      return source.listJobs(tables)
    })
    const tally = createTally()
    for (const batch of batches) for (const job of await moveJobs(batch, context)) tally.add(job)
    const jobs = tally.groups()
    const all = [...jobs, ...schedules]
    const count = (outcome: JobsReport['outcome']): number =>
      jobs.reduce((sum, group) => sum + (group.outcome === outcome ? group.count : 0), 0)
    return {
      source: options.source,
      fromSchema: options.fromSchema,
      dryRun: options.isDryRun,
      moved: count('moves'),
      left: count('stays'),
      jobs,
      schedules,
      warnings: [
        ...source.warnings,
        ...nameWarnings(all, options),
        ...(await workerWarnings(all, target, options.kinds)),
      ],
    }
  })
}

// Millrace's connections avoid sequential scans, but this list needs the whole table.
const allowScans: OldQuery<never> = { name: 'allow_scans', text: 'set local enable_seqscan = on' }

type Reports = readonly (JobsReport | ScheduleReport)[]

function nameWarnings(reports: Reports, { only, renamed }: ImportOptions): readonly string[] {
  const found = new Set(reports.map(({ from }) => from))
  const chosen = new Set(renamed.values())
  const origins = new Map<string, Set<string>>()
  for (const each of reports) {
    if (each.outcome === 'stays' || chosen.has(each.kind)) continue
    origins.set(each.kind, (origins.get(each.kind) ?? new Set<string>()).add(each.from))
  }
  return [
    ...only.filter((name) => !found.has(name)).map((name) => `No jobs are waiting in "${name}".`),
    ...[...origins]
      .filter(([, from]) => from.size > 1)
      .map(
        ([kind, from]) =>
          `Jobs of ${[...from].join(' and ')} get one kind, "${kind}". --kind keeps them apart.`,
      ),
  ]
}

async function workerWarnings(
  reports: Reports,
  target: Target,
  kinds: Kinds | undefined,
): Promise<readonly string[]> {
  const workers = await target.transaction(({ runner }) =>
    createWorkers({ runner: () => runner, clock: target.clock }).list(),
  )
  const claiming = claimingWorkers(workers)
  const idle = reports.flatMap((each) =>
    each.outcome === 'moves' && claiming(each.queue, each.kind) === 0
      ? [`${each.kind} from queue ${each.queue}`]
      : [],
  )
  const limited = reports.flatMap((each) =>
    each.outcome === 'moves' &&
    claiming(each.queue, each.kind) > 0 &&
    declaredLimits(each.queue, kinds) !== undefined
      ? [each.queue]
      : [],
  )
  return [
    ...(idle.length === 0
      ? []
      : [`No live Millrace worker claims ${[...new Set(idle)].join(', ')}.`]),
    ...(await limitWarnings([...new Set(limited)], target)),
  ]
}

// Workers store the limits of their kinds when they start. Those of an earlier deploy run the jobs without them.
async function limitWarnings(
  queues: readonly string[],
  target: Target,
): Promise<readonly string[]> {
  if (queues.length === 0) return []
  const stored = await target.transaction(({ runner }) =>
    readRestrictions(runner, target.clock.now()),
  )
  return queues
    .filter((queue) => Object.keys(stored.get(queue)?.limits?.declared ?? {}).length === 0)
    .map(
      (queue) =>
        `The live workers of queue ${queue} have not declared the limits of the module. Deploy them with these kinds before you import.`,
    )
}
