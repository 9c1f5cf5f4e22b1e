import { contextOf } from '../../core/contracts/client-context.ts'
import { checkOptions } from '../../core/options.ts'
import { recordError } from '../../core/recorded-error.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import { checkDuration } from '../../core/time/duration.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { InvalidOptionError, UnknownKindError } from '../../errors.ts'
import { prepareJob } from '../../jobs/enqueue/new-job.ts'
import { checkId } from '../../jobs/inspect/list/filter.ts'
import { errorOf } from '../../jobs/inspect/records.ts'
import type { Mill } from '../../mill.ts'
import type { HandledKind, Handlers } from '../../worker/handlers.ts'
import { STORED_RUNS } from '../../worker/inspect/stored-run.ts'
import type { StoredRun, StoredRuns } from '../../worker/inspect/stored-run.ts'
import type { Middleware } from '../../worker/middleware.ts'
import { resolveHandlers } from '../handled-kinds.ts'
import { execute } from '../run-handler.ts'
import type { ReplayReport } from './replay-report.ts'
import { ReplayTracker } from './replay-tracker.ts'

/** Options for `replayJob`. */
export interface ReplayOptions {
  /** The new handlers: one list from `defineHandlers()`, or an array of lists. */
  handlers: Handlers<string> | readonly Handlers<string>[]
  /**
   * The worker middleware, as you would pass it to `mill.worker()`. The middleware of lists and
   * handlers always runs. Default: none.
   */
  middleware?: readonly Middleware[] | undefined
  /** How long the handler may take, in real time. Default: 30 seconds. */
  timeout?: DurationInput | undefined
}

interface Replay {
  readonly source: StoredRuns
  readonly tracker: ReplayTracker
  readonly now: number
}

const JOURNAL_ENTRIES = 10

/**
 * Replays a stored workflow against new handlers, and reports the steps that would be added,
 * skipped or mismatched. It executes no step and only reads the database. Your code outside of
 * steps does execute, as in every run.
 *
 * Throws `UnknownJobError` if there is no such job, and `UnknownKindError` if it has no handler.
 *
 * @example
 * ```ts
 * import { replayJob } from 'millrace/testing'
 *
 * const { isCompatible, added } = await replayJob(mill, id, { handlers })
 * ```
 */
export async function replayJob(
  mill: Mill,
  id: string,
  options: ReplayOptions,
): Promise<ReplayReport> {
  const { clock } = contextOf(mill, 'replayJob(mill, id, { handlers })')
  const source: StoredRuns | undefined = Reflect.get(mill, STORED_RUNS)
  if (source === undefined) {
    const rule = 'open it with the same version of Millrace as millrace/testing.'
    throw new InvalidOptionError('mill', 'a client of an earlier release', rule)
  }
  checkId(id)
  checkOptions('replayJob()', options, ['handlers', 'middleware', 'timeout'])
  const timeoutMs = checkDuration('timeout', options.timeout ?? '30s')
  const handlers = resolveHandlers(options.handlers, options.middleware)
  const stored = await source.read(id)
  const handled = handlers.get(stored.row.kind)
  if (handled === undefined)
    throw new UnknownKindError(
      stored.row.kind,
      'has no handler in this list. Add one with handle().',
    )
  const tracker = new ReplayTracker(stored)
  // There is nothing to compare, and the handler of an ordinary job would do its work.
  if (stored.log.rows.length === 0) return tracker.report(null, false)
  const error = await replay(
    stored,
    { ...handled, timeoutMs },
    { source, tracker, now: clock.now() },
  )
  const entries = error === null ? [] : await source.history(id, JOURNAL_ENTRIES)
  const last = entries.findLast((entry) => 'run' in entry)
  return tracker.report(
    error,
    last !== undefined && 'error' in last && last.error?.message === error?.message,
  )
}

/** Runs the handler with the services of `runHandler`, which have no connection. Returns the error of the run. */
async function replay(
  { row, log, written }: StoredRun,
  handled: HandledKind,
  { source: { maxPayload, member, history }, tracker, now }: Replay,
): Promise<RecordedError | null> {
  // Open waits stay open, so that the report does not depend on what happens to have arrived.
  const rows = log.rows.map((each) => ({ ...each, arrived_as: null }))
  // After a timeout, a run may wait for its handler for one lease.
  const claimed = { ...row, claim: 0, lease_ms: 1, lease_ends_at: now }
  try {
    const { update } = await execute(claimed, handled, {
      now,
      maxPayload,
      history: [],
      prepare: (kind, input, options) => prepareJob(kind, input, { options, now, maxPayload }),
      override: ({ steps }) => ({
        replay: tracker,
        member,
        history,
        steps: {
          ...steps,
          read: async () => ({ ...log, rows }),
          writtenFollowUps: async () => written,
        },
        transact: () =>
          Promise.reject(new Error('a replay cannot execute run.transaction() without a name')),
      }),
    })
    return errorOf(update.error ?? null)
  } catch (error) {
    return recordError(error)
  } finally {
    tracker.close()
  }
}
