import type { Declaration } from '../jobs/define/declaration.ts'
import { decodeDeclaration } from '../jobs/kinds/declared-kind.ts'
import { listKinds } from '../jobs/kinds/kind-statements.ts'
import { readRestrictions } from '../queues/limit-status.ts'
import { claimingWorkers } from '../worker/inspect/claimers.ts'
import { createWorkers } from '../worker/inspect/workers.ts'
import { connectRedis } from './bullmq/redis/connection.ts'
import { openBullmqOnRedis } from './bullmq/redis/source.ts'
import { openBullmq } from './bullmq/source.ts'
import { checkImportOptions } from './options.ts'
import type { ImportOptions } from './options.ts'
import { openGraphileWorker } from './graphile-worker/source.ts'
import type { Kinds } from './kinds.ts'
import { declaredLimits } from './limits.ts'
import { moveJobs } from './move-jobs.ts'
import type { ImportContext } from './move-jobs.ts'
import { moveSchedules, stayingReport } from './move-schedules.ts'
import type { OldQuery } from './old-tables.ts'
import { openPgBoss } from './pg-boss/source.ts'
import { stay } from './plan.ts'
import { createTally } from './report.ts'
import type { ImportReport, JobsReport, ScheduleReport, Tally } from './report.ts'
import type { Batch } from './source.ts'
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
    using redis = options.redis && (await connectRedis(options.redis, target.clock))
    const source =
      redis === undefined
        ? await target.transaction(({ tables }) =>
            SOURCES[options.source === 'bull' ? 'bullmq' : options.source](tables, {
              ...options,
              clock: target.clock,
            }),
          )
        : await openBullmqOnRedis(redis, target, options)
    const rules = {
      ...options,
      queues: target.queues,
      published: await readPublished(target),
      isLargestFirst: options.source === 'pg-boss',
    }
    const context = { source, target, rules }
    const signal = options.createSignal?.()
    const visited = options.movesSchedules ? await moveSchedules(context) : []
    const jobs = await moveAllJobs(context, signal)
    const schedules = options.movesSchedules ? await confirmSchedules(visited, context) : []
    const all = [...jobs, ...schedules]
    const count = (outcome: JobsReport['outcome']): number =>
      jobs.reduce((sum, group) => sum + (group.outcome === outcome ? group.count : 0), 0)
    return {
      source: options.source,
      fromSchema: options.fromSchema,
      ...(redis === undefined ? {} : { redis: redis.name }),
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

async function readPublished({ runner }: Target): Promise<ReadonlyMap<string, Declaration>> {
  const rows = await runner.run(listKinds, { kind: null })
  // The first row of a kind has the declaration that applies.
  return new Map(rows.toReversed().map((row) => [row.kind, decodeDeclaration(row.declaration)]))
}

async function moveAllJobs(
  context: ImportContext,
  signal: AbortSignal | undefined,
): Promise<readonly JobsReport[]> {
  const { source, target } = context
  const listJobs = (): Promise<readonly Batch[]> =>
    target.transaction(async ({ tables }) => {
      await tables.query(allowScans)
      return source.listJobs(tables)
    })
  const tally = createTally()
  for (const batch of await listJobs()) {
    const jobs = signal?.aborted === true ? skipJobs(batch) : await moveJobs(batch, context)
    for (const job of jobs) tally.add(job)
  }
  const isEmpty = tally.groups().every(({ outcome }) => outcome === 'moves')
  // After "0 left" the user stops the old workers, so a second list must confirm it.
  if (isEmpty && source.mayMissJobs === true && !target.isDryRun) {
    for (const batch of await listJobs())
      for (const old of await target.transaction(({ tables }) => source.readJobs(tables, batch)))
        tally.add({ old, plan: stay(ADDED) })
  }
  return tally.groups()
}

const ADDED = 'added or changed during the import. Import again'

// A producer that restarts registers its schedules again, and so can a Bull worker that retries one of their jobs.
async function confirmSchedules(
  visited: readonly ScheduleReport[],
  { source, target }: ImportContext,
): Promise<readonly ScheduleReport[]> {
  const isEmpty = visited.every(({ outcome }) => outcome === 'moves')
  if (!isEmpty || source.mayMissJobs !== true || target.isDryRun) return visited
  const added = await target.transaction(({ tables }) => source.readSchedules(tables, false))
  return [...visited, ...added.map((old) => stayingReport(old, ADDED))]
}

function skipJobs({ queue, ids }: Batch): readonly Parameters<Tally['add']>[0][] {
  const parsed: readonly string[] = JSON.parse(ids)
  const plan = stay('the import was interrupted. Import again')
  return parsed.map((id) => ({ old: { from: queue, id }, plan }))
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
