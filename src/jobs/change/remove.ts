import { checkBoolean, checkOptions } from '../../core/options.ts'
import { readDecision } from '../../journal/decisions.ts'
import { releaseRerunsOf } from '../dedup/rerun-statements.ts'
import { ANY_KIND, closeDecision } from '../../journal/job-decisions.ts'
import { kindOption, STATES } from '../inspect/list/filter.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import { eraseChildOutputs } from '../output/erase-statements.ts'
import { createRelatives } from '../workflow/relatives.ts'
import { idsOf, idsText, parseBulkCursor } from './bulk-chunks.ts'
import { changeJobs, isIds, STEP_OPTIONS, withoutSkipped } from './bulk.ts'
import type { BulkContext, ChangedStep, Ids, StepOptions } from './bulk.ts'
import { pendingHooksAmong } from './cancel-statements.ts'
import { isCompletedHook, planTrees, relatedJobs } from './related-jobs.ts'
import type { RelatedRow, TreePlan } from './related-jobs.ts'
import { jobsInCleanup, removeJobs, removeLinks } from './remove-statements.ts'
import type { RemovedRow } from './remove-statements.ts'
import { findCarryHolders, findFollowUpHolders } from './saved-follow-ups.ts'

/** Options for `mill.jobs.remove`. */
export interface RemoveOptions extends StepOptions {
  /**
   * Also deletes the jobs that these jobs have called, at any depth, and the hooks of all of them.
   * While one of those is running, or a hook is pending, the selected job stays with all its
   * descendants. Jobs from `run.enqueue` are not descendants. Default: `false`.
   */
  descendants?: boolean | undefined
}

/**
 * The result of `mill.jobs.remove`. The removal is complete if `applied` equals `matched`, and
 * `left` is absent. A dry run predicts the optional fields, which are omitted if they are 0 or empty.
 */
export interface RemoveResult extends ChangedStep {
  /** How many jobs the option `descendants` has deleted in addition to `applied`. */
  readonly descendants?: number
  /**
   * How many related jobs remain, and may have data of the selected jobs: descendants, hooks,
   * copies, parents with a copy of a result or an error, and jobs with a matching carry or saved
   * call of `run.enqueue`. A later call with `cursor` may still delete them.
   */
  readonly left?: number
  /** The ids of up to 100 of those jobs. */
  readonly leftIds?: readonly string[]
}

export interface RemoveContext extends BulkContext {
  /** Gives the turn to the next message of these keys. */
  readonly freeMessageKeys: (
    keys: readonly { readonly kind: string; readonly key: string }[],
  ) => Promise<void>
}

const REMOVABLE = STATES.filter((state) => state !== 'running')
const MAX_LISTED = 100
const IN_CLEANUP =
  'remove has skipped workflows whose hooks have not ended. Call it again when they have.'

/**
 * Deletes jobs, and then lets the jobs go on that waited for them. If the process dies in between, workers find those
 * by their scans.
 */
export async function remove(
  which: Ids | JobFilter,
  options: RemoveOptions,
  context: RemoveContext,
): Promise<RemoveResult> {
  checkOptions('remove()', options, [...STEP_OPTIONS, 'descendants'])
  const withDescendants = checkBoolean('descendants', options.descendants)
  const { runner, warn } = context
  const byAndWhy = readDecision(options)
  // As for a cancel: a refund must not get lost with a purge of its queue.
  const skipsHooks = !isIds(which) && (which?.kind ?? which?.id) === undefined
  const relatives = createRelatives({
    ...context,
    runner: { run: (...args) => runner().run(...args) },
    isStopped: () => false,
  })
  const name = isIds(which) ? ANY_KIND : nameOfKinds(which?.kind)
  let decision: string | null = null
  const left = new Set<string>()
  const descendants = new Set<string>()
  // A dry run deletes nothing, so later chunks find the jobs of earlier ones again.
  const previewed = new Set<string>()

  async function withoutProtected(
    all: string,
    skip: (id: string, warning?: string) => void,
  ): Promise<string> {
    const inCleanup = await runner().run(jobsInCleanup, { ids: all })
    const ids = withoutSkipped(all, inCleanup, (id) => skip(id, IN_CLEANUP))
    if (!skipsHooks) return ids
    const hooks = await runner().run(pendingHooksAmong, { ids })
    return withoutSkipped(ids, hooks, (id) => skip(id))
  }

  /** Related jobs count as left until they are deleted. */
  async function findRelated(ids: string): Promise<readonly RelatedRow[]> {
    const rows = await runner().run(relatedJobs, { ids })
    for (const { id, depth } of rows) if (depth !== 0 && !previewed.has(id)) left.add(id)
    return rows
  }

  function planOf(rows: readonly RelatedRow[], states: string): TreePlan {
    const removable = REMOVABLE.filter((state) => idsOf(states).includes(state))
    return planTrees(withDescendants ? rows : rows.filter(({ depth }) => depth === 0), removable)
  }

  async function preview(all: string, states: string): Promise<void> {
    const rows = await findRelated(await withoutProtected(all, () => undefined))
    const { busy, ended, pending } = planOf(rows, states)
    for (const id of [...ended.flat(), ...pending]) if (!previewed.has(id)) descendants.add(id)
    for (const row of rows) {
      const { root, id, depth } = row
      const isOwn = depth === 0 || isCompletedHook(row)
      if (busy.has(root) || !(isOwn || descendants.has(id))) continue
      if (depth === 0) descendants.delete(id)
      previewed.add(id)
      left.delete(id)
    }
  }

  async function apply(
    all: string,
    states: string,
    skip: (id: string) => void,
  ): Promise<readonly string[]> {
    const ids = await withoutProtected(all, (id, warning) => {
      skip(id)
      if (warning !== undefined) warn(warning, {})
    })
    const rows = await findRelated(ids)
    const { busy, ended, pending } = planOf(rows, states)
    for (const { id, depth } of rows) if (depth === 0 && busy.has(id)) skip(id)
    for (const level of ended) {
      const change = { states: REMOVABLE, apply: removeDescendants }
      await changeJobs(level, change, { options: { signal: options.signal }, context })
    }
    const roots = new Set(idsOf(ids).filter((id) => !busy.has(id)))
    const allStates = pending.length === 0 ? states : idsText([...idsOf(states), 'pending'])
    const removed = await removeWithHooks([...roots, ...pending], allStates)
    for (const id of removed) if (!roots.has(id)) descendants.add(id)
    // A job may have called another one meanwhile, and a cancelled child may have fired its hook.
    await removeEarlierHooks(await findRelated(idsText(roots)), new Set(removed))
    return removed.filter((id) => roots.has(id))
  }

  /** The hooks from before a retry. Their links outlive the job, so its id still finds them after a crash. */
  async function removeEarlierHooks(
    rows: readonly RelatedRow[],
    removed: ReadonlySet<string>,
  ): Promise<void> {
    const ids = rows
      .filter((row) => removed.has(row.root) && isCompletedHook(row))
      .map(({ id }) => id)
    await removeWithHooks(ids, '{completed}')
  }

  async function removeDescendants(ids: string, states: string): Promise<readonly string[]> {
    const removed = await removeWithHooks(idsOf(ids), states)
    for (const id of removed) descendants.add(id)
    return removed
  }

  /** A completed hook has a copy of the input. */
  async function removeWithHooks(
    ids: readonly string[],
    states: string,
  ): Promise<readonly string[]> {
    if (ids.length === 0) return []
    await relatives.notifyParents(ids)
    const rows = await runner().run(removeJobs, {
      ids: idsText(ids),
      states,
      decision,
      name,
      ...byAndWhy,
    })
    decision = rows[0]?.decision ?? decision
    for (const { job_id } of rows) left.delete(job_id)
    await releaseWaiters(rows)
    await removeWithHooks(
      rows.flatMap(({ hook_id }) => hook_id ?? []),
      '{completed}',
    )
    const removed = new Set(rows.map(({ job_id }) => job_id))
    // Retention may have deleted a child earlier, which leaves its chunks.
    await eraseOutputs([
      ...rows.filter(({ has_emitted }) => has_emitted).map(({ job_id }) => job_id),
      ...ids.filter((id) => !removed.has(id)),
    ])
    return ids.filter((id) => removed.has(id))
  }

  async function eraseOutputs(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return
    while ((await runner().run(eraseChildOutputs, { ids: idsText(ids) })).length > 0)
      options.signal?.throwIfAborted()
  }

  async function releaseWaiters(rows: readonly RemovedRow[]): Promise<void> {
    await relatives.ended(rows.map(({ job_id }) => job_id))
    const parents = rows.filter(({ has_open_child }) => has_open_child).map(({ job_id }) => job_id)
    if (parents.length > 0) await runner().run(removeLinks, { ids: idsText(parents) })
    const keys = rows.filter(({ dedup_key }) => dedup_key !== null)
    if (keys.length > 0) {
      await runner().run(releaseRerunsOf, {
        keys: JSON.stringify(keys),
        hint_until: context.hintUntil(),
      })
    }
    const messages = rows.flatMap(({ kind, message_key: key }) =>
      key === null ? [] : { kind, key },
    )
    if (messages.length > 0) await context.freeMessageKeys(messages)
  }

  const changed = await changeJobs(
    which,
    { states: REMOVABLE, matchedStates: STATES, apply, preview },
    { options, context },
  )
  const { startedAt } = parseBulkCursor(options.cursor, context.clock)
  if (decision !== null && startedAt !== null) {
    await closeDecision(runner(), { id: decision, count: null, since: startedAt })
  }
  if (!isIds(which) && changed.next === null) {
    const holders = [
      ...(await findFollowUpHolders(runner(), which, options.signal)),
      ...(await findCarryHolders(runner(), which, options.signal)),
    ]
    for (const id of holders) if (!previewed.has(id)) left.add(id)
  }
  return {
    ...changed,
    ...(descendants.size > 0 && { descendants: descendants.size }),
    ...(left.size > 0 && { left: left.size, leftIds: [...left].slice(0, MAX_LISTED) }),
  }
}

/** Other fields of a filter may contain personal data. */
function nameOfKinds(kind: JobFilter['kind']): string {
  const [first, ...others] = [kind ?? []].flat()
  return first === undefined || others.length > 0 ? ANY_KIND : kindOption(first)
}
