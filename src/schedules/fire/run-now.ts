import { createId } from '../../core/id.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { clientError } from '../../errors.ts'
import { lookUpKeys } from '../../jobs/dedup/dedup-statements.ts'
import { refuseIdClashes } from '../../jobs/enqueue/id-clashes.ts'
import type { EnqueueResult } from '../../jobs/job.ts'
import type { DecisionParams } from '../../journal/decisions.ts'
import { fireKeyed, firePlain } from './fire.ts'
import type { FireContext } from './fire.ts'
import { awaitSchedule, fireSchedules } from './fire-statements.ts'
import type { FireRow } from './fire-statements.ts'
import { createChangeRunner } from '../locked-schedules.ts'
import { timingOf } from '../record.ts'
import type { ScheduleRow } from '../statements.ts'
import { boundaryUntil } from '../time/timing.ts'

/**
 * Fires a schedule at once, for `mill.schedules.runNow`. The job's boundary is a time at which the
 * schedule would not fire by itself, so it never takes the place of a regular one. If a worker is
 * firing the schedule, this waits and starts again. A second call with the same `id` changes nothing.
 */
export async function runNow(
  getRow: () => Promise<ScheduleRow>,
  { id, ...decision }: DecisionParams & { readonly id: string | undefined },
  context: FireContext,
): Promise<EnqueueResult> {
  const { executor } = context
  let at = executor.clock.now()
  for (let tries = 0; tries < MAX_ATTEMPTS; tries += 1) {
    const row = await getRow()
    // A call that commits after this lookup changes the revision of the row, so this attempt fails.
    const earlier = id === undefined ? undefined : await findEarlier(id, row, executor.lane('read'))
    if (earlier !== undefined) return earlier
    at = nextNonBoundary(row, at)
    const results = await fire(row, { ...manualFire(row, at, id), ...decision }, context)
    if (results?.[0] !== undefined) return results[0]
    // Either another call of the same millisecond has this time, or a worker is firing or changing
    // the schedule.
    if (results !== undefined) at += 1
    else await createChangeRunner(executor).run(awaitSchedule, { schedule: row.schedule })
  }
  throw clientError('the schedule was fired or changed during each attempt to run it. Try again.', {
    statement: fireSchedules.name,
    retryable: true,
  })
}

const MAX_ATTEMPTS = 100

/** The job that has this id, or into which it was merged. */
async function findEarlier(
  asked: string,
  { kind }: ScheduleRow,
  runner: Runner,
): Promise<EnqueueResult | undefined> {
  const asks = JSON.stringify([{ id: asked }])
  const [found] = await runner.run(lookUpKeys, { asks, with_groups: false })
  const id = found?.repeated ?? found?.merged_into ?? null
  if (id === null) return undefined
  await refuseIdClashes(runner, [{ id, asked, kind }])
  return { id, outcome: 'kept', asked }
}

function manualFire({ schedule, revision }: ScheduleRow, at: number, id?: string): FireRow {
  const asks = [{ id: id ?? createId(at), boundary: instantText(at) }]
  const mayBeRepeat = id !== undefined
  return { schedule, revision, expected: null, next: null, is_manual: true, mayBeRepeat, asks }
}

/**
 * Returns undefined if the schedule is locked or has changed, and an empty array if the time is
 * taken.
 */
async function fire(
  row: ScheduleRow,
  manual: FireRow,
  context: FireContext,
): Promise<readonly EnqueueResult[] | undefined> {
  if (row.dedup_key !== null) return fireKeyed(manual, context)
  const [fired] = await firePlain([manual], context.executor.lane('read'), context)
  if (fired === undefined) return undefined
  const { id } = fired
  return id === null ? [] : [{ id, outcome: 'inserted', asked: id }]
}

function nextNonBoundary(row: ScheduleRow, from: number): number {
  const timing = timingOf(row)
  let at = from
  while (boundaryUntil(timing, at, row.next_boundary ?? from - 1) === at) at += 1
  return at
}
