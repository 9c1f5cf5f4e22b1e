import { checkOptions } from '../../core/names.ts'
import { releaseRerunsOf } from '../dedup/rerun-statements.ts'
import { ANY_KIND, closeDecision } from '../../journal/job-decisions.ts'
import { kindOption, rejectUndefined, STATES } from '../inspect/filter.ts'
import type { JobFilter } from '../inspect/list-options.ts'
import { createRelatives } from '../workflow/relatives.ts'
import { idsOf, idsText, parseBulkCursor } from './bulk-chunks.ts'
import { changeJobs, decisionFromOptions, isIds, STEP_OPTIONS, withoutSkipped } from './bulk.ts'
import type { BulkContext, ChangedStep, Ids, StepOptions } from './bulk.ts'
import { pendingHooksAmong } from './cancel-statements.ts'
import { jobsInCleanup, removeJobs, removeLinks } from './remove-statements.ts'
import type { RemovedRow } from './remove-statements.ts'

/** Options for `mill.jobs.remove`. */
export type RemoveOptions = StepOptions

export interface RemoveContext extends BulkContext {
  /** Gives the turn to the next message of these keys. */
  readonly freeMessageKeys: (
    keys: readonly { readonly kind: string; readonly key: string }[],
  ) => Promise<void>
}

const REMOVABLE = STATES.filter((state) => state !== 'running')
const PENDING_HOOKS =
  'remove has skipped hooks that have not run. To remove them too, name their kind or their ids.'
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
): Promise<ChangedStep> {
  checkOptions('remove()', options, STEP_OPTIONS)
  if (!isIds(which)) rejectUndefined(which)
  const { runner, warn } = context
  const byAndWhy = decisionFromOptions(options)
  // As for a cancel: a refund must not get lost with a purge of its queue.
  const skipsHooks = !isIds(which) && (which?.kind ?? which?.id) === undefined
  const relatives = createRelatives({
    ...context,
    runner: { run: (...args) => runner().run(...args) },
    isStopped: () => false,
  })
  const name = isIds(which) ? ANY_KIND : nameOfKinds(which?.kind)
  let decision: string | null = null

  async function apply(
    all: string,
    states: string,
    skip: (id: string) => void,
  ): Promise<readonly string[]> {
    let ids = withoutSkipped(all, await runner().run(jobsInCleanup, { ids: all }), (id) => {
      skip(id)
      warn(IN_CLEANUP, {})
    })
    if (skipsHooks) {
      ids = withoutSkipped(ids, await runner().run(pendingHooksAmong, { ids }), (id) => {
        skip(id)
        warn(PENDING_HOOKS, {})
      })
    }
    return removeWithHooks(idsOf(ids), states)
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
    await releaseWaiters(rows)
    await removeWithHooks(
      rows.flatMap(({ hook_id }) => hook_id ?? []),
      '{completed}',
    )
    const removed = new Set(rows.map(({ job_id }) => job_id))
    return ids.filter((id) => removed.has(id))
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
    { states: REMOVABLE, matchedStates: STATES, apply },
    { options, context },
  )
  const { startedAt } = parseBulkCursor(options.cursor, context.clock)
  if (decision !== null && startedAt !== null) {
    await closeDecision(runner(), { id: decision, count: null, since: startedAt })
  }
  return changed
}

/** Other fields of a filter may contain personal data. */
function nameOfKinds(kind: JobFilter['kind']): string {
  const [first, ...others] = [kind ?? []].flat()
  return first === undefined || others.length > 0 ? ANY_KIND : kindOption(first)
}
