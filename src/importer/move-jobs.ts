import { storedText } from '../core/stored-queue.ts'
import { planJob, stay } from './plan.ts'
import type { Move, Plan, Rules } from './plan.ts'
import { IN_USE } from './source.ts'
import type { Batch, OldJob, Source } from './source.ts'
import type { Target } from './target.ts'
import { findTakenKeys, writeJobs } from './write-jobs.ts'

export interface ImportContext {
  readonly source: Source
  readonly target: Target
  readonly rules: Omit<Rules, 'now'>
}

export interface PlannedJob {
  readonly old: OldJob
  readonly plan: Plan
}

/**
 * Moves a batch in one transaction: locks the old jobs, deletes them, writes the new ones.
 * Old workers skip locked jobs, and the importer skips theirs. So a job is always in exactly one of
 * the two queues, even if this process is killed.
 */
export async function moveJobs(
  batch: Batch,
  { source, target, rules }: ImportContext,
): Promise<readonly PlannedJob[]> {
  const { isDryRun } = target
  const transaction = source.transaction ?? target.transaction
  const { planned, taken, written } = await transaction(async ({ tables, runner }) => {
    const locks = isDryRun ? [] : await source.lockJobs(tables, batch)
    const locked = new Set(locks.map(({ id }) => id))
    const current = { ...rules, now: target.clock.now() }
    const each: PlannedJob[] = []
    // Read after the lock, so that no other session has a newer version.
    for (const old of await source.readJobs(tables, batch)) {
      const plan = await planJob(old, current)
      const isBusy = plan.type === 'move' && !isDryRun && !locked.has(old.id)
      each.push({ old, plan: isBusy ? stay(IN_USE) : plan })
    }
    const intended = rules.ignored.includes('order') ? each : keepSerialJobsTogether(each)
    const ids = intended.filter(({ plan }) => plan.type === 'move').map(({ old }) => old.id)
    const removal = { queue: batch.queue, ids: JSON.stringify(ids) }
    const changed = isDryRun || ids.length === 0 ? [] : await source.removeJobs(tables, removal)
    const planned = intended.map((job) =>
      changed.some(({ id }) => id === job.old.id) ? { ...job, plan: stay(IN_USE) } : job,
    )
    const moves = movesOf(planned)
    const taken = await findTakenKeys(runner, moves)
    const written = isDryRun ? undefined : await writeJobs(runner, moves, current.now)
    return { planned, taken, written }
  })
  target.countCreated(movesOf(planned).flatMap(({ job }) => (written?.has(job.id) ? [job] : [])))
  return planned.map(({ old, plan }) => {
    if (plan.type === 'stay') return { old, plan }
    if (written?.has(plan.job.id) === false)
      return { old, plan: { ...plan, notes: [ALREADY_IMPORTED] } }
    if (!taken.has(plan.job.id)) return { old, plan }
    const note = plan.halts === undefined ? KEY_TAKEN : KEY_HAS_MESSAGES
    return { old, plan: { ...plan, notes: [...plan.notes, note] } }
  })
}

const ALREADY_IMPORTED = 'imported before, so only deleted from the old queue'
const KEY_TAKEN = 'a job with its key already exists in Millrace, and both run'
const KEY_HAS_MESSAGES = 'messages with its key already exist in Millrace, and are delivered first'

function movesOf(planned: readonly PlannedJob[]): readonly Move[] {
  return planned.flatMap(({ plan }) => (plan.type === 'move' ? [plan] : []))
}

const SEPARATED =
  'runs one at a time with jobs that would get another queue, group or outbox. Give their kinds the same queue and group, or map them to one outbox with --kind'

/** Jobs for which this is equal run one at a time in Millrace. */
function exclusionOf({ job, halts }: Move): string {
  return halts === undefined ? `group ${storedText(job.stamp.queue)}` : `outbox ${job.kind}`
}

// If only some jobs of a serial key moved, one could run in Millrace while another runs in the old queue.
function keepSerialJobsTogether(planned: readonly PlannedJob[]): readonly PlannedJob[] {
  const serial = planned.filter(({ old }) => old.serial !== undefined)
  const moves = movesOf(serial)
  const isComplete = moves.length === serial.length
  if (isComplete && new Set(moves.map(exclusionOf)).size <= 1) return planned
  const why = isComplete ? SEPARATED : 'runs one at a time with a job that stays'
  return planned.map(({ old, plan }) => ({
    old,
    plan: old.serial !== undefined && plan.type === 'move' ? stay(why) : plan,
  }))
}
