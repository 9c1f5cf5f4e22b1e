import type { Runner } from '../database/connections/executor.ts'
import { MAX_LATENESS_MS } from '../schedules/fire/plan-fire.ts'
import { prepareSchedule, timeParams } from '../schedules/register.ts'
import type { Registration } from '../schedules/register.ts'
import { listSchedules, registerSchedule } from '../schedules/statements.ts'
import { unambiguousCron, unambiguousZone } from '../schedules/time/ambiguous.ts'
import { boundaryAfter, boundaryUntil } from '../schedules/time/timing.ts'
import type { ImportContext } from './move-jobs.ts'
import { isSelected, planWork, stayOnError, stay } from './plan.ts'
import type { Move, Rules, Stay } from './plan.ts'
import type { ScheduleReport } from './report.ts'
import type { ScheduleRow } from '../schedules/statements.ts'
import { IN_USE } from './source.ts'
import type { OldSchedule, OldTiming } from './source.ts'
import { writeJobs } from './write-jobs.ts'
import { queueOf } from '../core/stored-queue.ts'

/**
 * Registers the schedules in Millrace and stops them in the old queue, in one transaction. Each
 * continues at the first fire time that the old queue has not served, so that no time gets two jobs or
 * none.
 */
export function moveSchedules({
  source,
  target,
  rules,
}: ImportContext): Promise<readonly ScheduleReport[]> {
  const { isDryRun, clock } = target
  const transaction = source.transaction ?? target.transaction
  return transaction(async ({ tables, runner }) => {
    const schedules = await source.readSchedules(tables, !isDryRun)
    const existing = await runner.run(listSchedules, {})
    const rowOf = new Map(existing.map((row) => [row.schedule, row]))
    const nameOf = new Map(existing.map(({ schedule, kind }) => [kind, schedule]))
    const movedNames = new Set<string>()

    async function move(old: OldSchedule): Promise<ScheduleReport> {
      const { name, from } = old
      const now = clock.now()
      const plan = await planSchedule(old, { ...rules, now })
      if (plan.type === 'stay') return stayingReport(old, plan.why)
      const { kind, queue } = plan.registration
      const row = rowOf.get(name)
      if (movedNames.has(name) || (row !== undefined && !isSame(row, old, plan.registration))) {
        return stayingReport(old, 'another schedule in Millrace has the same name')
      }
      movedNames.add(name)
      if (!isDryRun && (await old.remove()).length > 0) return stayingReport(old, IN_USE)
      const moved = { name, from, outcome: 'moves', kind, queue: queueOf(queue) } as const
      if (row !== undefined)
        return {
          ...moved,
          notes: ['already registered in Millrace, so only stopped in the old queue'],
        }
      if (!isDryRun) await writeSchedule(runner, plan, now)
      const sameKindNotes = nameOf.has(kind)
        ? [`the schedule "${nameOf.get(kind)}" has this kind too`]
        : []
      const owed = plan.owesJob
        ? ['gets a job now, for a time that has just passed without one']
        : []
      return {
        ...moved,
        nextFireAt: new Date(plan.next),
        notes: [...plan.notes, ...owed, ...sameKindNotes],
      }
    }

    const reports: ScheduleReport[] = []
    for (const old of schedules) if (isSelected(old, rules)) reports.push(await move(old))
    return reports
  })
}

export function stayingReport({ name, from }: OldSchedule, why: string): ScheduleReport {
  return { name, from, outcome: 'stays', notes: [why] }
}

function isSame(row: ScheduleRow, { isUnnamed }: OldSchedule, own: Registration): boolean {
  // An earlier release may have imported the schedule in a form that a registration now refuses.
  const cron = row.cron === null ? null : unambiguousCron(row.cron)
  const zone = row.timezone === null ? null : unambiguousZone(row.timezone)
  const hasSameTiming = cron === own.cron && zone === own.timezone && row.every_ms === own.every_ms
  return row.kind === own.kind && (isUnnamed !== true || hasSameTiming)
}

interface ScheduleMove extends Move {
  readonly registration: Registration
  readonly next: number
  /** A time has just passed, and the importer enqueues its job. */
  readonly owesJob: boolean
}

export async function planSchedule(old: OldSchedule, rules: Rules): Promise<ScheduleMove | Stay> {
  const plan = await planWork(old, rules)
  if (plan.type === 'stay') return plan
  if (plan.halts !== undefined) return stay('a schedule cannot send to an outbox')
  try {
    const { own, notes } = ownTiming(old.timing)
    const { catchUp, endAt, maxJobs } = old
    // Unless it has skipped, the old queue has created a job for each time. A job with a key keeps the default for that key.
    const overlap = old.overlap ?? (plan.job.keyed === null ? 'allow' : undefined)
    const options = { ...own, kind: plan.kind, catchUp, overlap, endAt, maxJobs }
    const registration = await prepareSchedule(old.name, options, { prepareJob: () => plan.job })
    const { timing } = registration.settings
    const { now } = rules
    const first =
      'at' in old.resumes ? old.resumes.at : boundaryAfter(timing, old.resumes.after, now)
    const skips = first !== null && first <= now && old.catchUp === 'skip'
    const next = skips ? boundaryAfter(timing, now, first) : first
    if (next === null) return stay('it never fires again')
    // The old queue would still serve such a time, and a worker of ours may come too late for it.
    const owesJob = skips && now - (boundaryUntil(timing, now, first) ?? first) < MAX_LATENESS_MS
    return { ...plan, notes: [...plan.notes, ...notes], registration, next, owesJob }
  } catch (error) {
    return stayOnError(error)
  }
}

// Where a registration refuses a pattern or zone, all old queues read it as our stored schedules do.
function ownTiming(old: OldTiming): { readonly own: OldTiming; readonly notes: readonly string[] } {
  if ('every' in old) return { own: old, notes: [] }
  const own = { cron: unambiguousCron(old.cron), timezone: unambiguousZone(old.timezone) }
  const notes = (['cron', 'timezone'] as const)
    .filter((option) => own[option] !== old[option])
    .map((option) => `${option} '${old[option]}' becomes '${own[option]}', with the same times`)
  return { own, notes }
}

async function writeSchedule(runner: Runner, plan: ScheduleMove, now: number): Promise<void> {
  const { settings: _settings, ...columns } = plan.registration
  const times = timeParams({ startAt: null, localStart: null, next: plan.next })
  await runner.run(registerSchedule, { ...columns, ...times })
  if (plan.owesJob) await writeJobs(runner, [plan], now)
}
