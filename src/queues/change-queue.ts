import { isDeepStrictEqual } from 'node:util'
import type {
  ChangeQueue,
  QueueChange,
  QueueChangeOptions,
  QueueState,
} from '../core/contracts/queue-changes.ts'
import { checkStoredQueue } from '../core/names.ts'
import { hasGroup, queueOf } from '../core/stored-queue.ts'
import type { StoredQueue } from '../core/stored-queue.ts'
import { dateFrom } from '../core/time/instant-text.ts'
import type { Warn } from '../core/warn.ts'
import type { Runner } from '../database/connections/executor.ts'
import { InvalidOptionError } from '../errors.ts'
import { limitsFrom, readGroupLimits, readQueueLimits } from '../jobs/define/limits.ts'
import { defaultsFrom, encodeDefaults } from '../jobs/define/queue-defaults.ts'
import { readDecision } from '../journal/decisions.ts'
import type { DecisionParams } from '../journal/decisions.ts'
import { overrideLimits } from './limit-statements.ts'
import { decodeLimits } from './limit-status.ts'
import type { QueueSettings } from './queue-settings.ts'
import { pauseQueue, queueState, resumeQueue, setQueueDefaults } from './statements.ts'
import type { QueueStateRow } from './statements.ts'
import { checkWildcard, rejectPattern } from './wildcards.ts'

interface Dependencies {
  readonly runner: () => Runner
  readonly queueSettings: QueueSettings
  readonly warn: Warn
}

type Target = DecisionParams & { readonly queue: StoredQueue }

/** Returns the columns that it has changed, or `stale` if the row is no longer current. */
type Write = (row: QueueStateRow) => Promise<Partial<QueueStateRow> | 'unchanged' | 'stale'>

/**
 * Each change is a compare-and-set: it reads the state, and its statement writes only if the value that it
 * replaces is still the same. Otherwise it starts again. So the comparison with `seen` is atomic with the write, and
 * the audit log has the true old value.
 */
export function createChangeQueue(dependencies: Dependencies): ChangeQueue {
  const { runner, queueSettings } = dependencies
  return async (queue, change, options) => {
    const target = readTarget(change, queue, options)
    const write = await planWrite(change, target, dependencies)
    for (;;) {
      const [row] = await runner().run(queueState, { queue: target.queue })
      if (row === undefined) throw new Error('queue_state returned no row')
      const before = toState(row)
      if (!isDeepStrictEqual({ ...before, ...options.seen }, before))
        return { outcome: 'conflict', before, after: before }
      const written = await write(row)
      if (written === 'stale') continue
      await queueSettings.readChange(runner())
      if (written === 'unchanged') return { outcome: written, before, after: before }
      return { outcome: 'changed', before, after: toState({ ...row, ...written }) }
    }
  }
}

function readTarget({ type }: QueueChange, queue: string, options: QueueChangeOptions): Target {
  // Otherwise a missing tenant id would pause or limit all tenants.
  if ('group' in options && options.group === undefined)
    throw new InvalidOptionError(
      'group',
      undefined,
      `queues.${type}() would apply to the whole queue. Pass a group, or leave the option out.`,
    )
  return { ...readDecision(options), queue: checkStoredQueue(queue, options.group) }
}

/** Throws `InvalidOptionError`. An application may set the same values at every start, which changes nothing. */
async function planWrite(
  change: QueueChange,
  target: Target,
  dependencies: Dependencies,
): Promise<Write> {
  const { runner } = dependencies
  const queue = queueOf(target.queue)
  const checkPattern = (storesValues: boolean): Promise<void> =>
    storesValues ? rejectPattern(runner(), queue) : checkWildcard(dependencies, change.type, queue)
  switch (change.type) {
    case 'pause':
      await checkPattern(false)
      return async (row) => {
        if (row.paused_at !== null) return 'unchanged'
        const [paused] = await runner().run(pauseQueue, target)
        if (paused === undefined) return 'stale'
        return { paused_at: paused.paused_at, paused_by: target.by, paused_why: target.why }
      }
    case 'resume':
      await checkPattern(false)
      return async ({ paused_at, held_until }) => {
        const ended = { paused_at, held_until: change.keepHold ? null : held_until }
        if (ended.paused_at === null && ended.held_until === null) return 'unchanged'
        const rows = await runner().run(resumeQueue, { ...target, ...ended })
        const hold = change.keepHold ? held_until : null
        const resumed = { paused_at: null, paused_by: null, paused_why: null, held_until: hold }
        return rows.length === 0 ? 'stale' : resumed
      }
    case 'limit': {
      const stored = (hasGroup(target.queue) ? readGroupLimits : readQueueLimits)(change.limits)
      const limits = JSON.stringify(stored)
      await checkPattern(Object.keys(stored).length > 0)
      return async ({ override: before }) => {
        if (isDeepStrictEqual(decodeLimits(before), stored)) return 'unchanged'
        const rows = await runner().run(overrideLimits, { ...target, limits, before })
        return rows.length === 0 ? 'stale' : { override: limits }
      }
    }
    case 'set': {
      const defaults = encodeDefaults(change.defaults)
      await checkPattern(defaults !== null)
      return async ({ defaults: before }) => {
        if (before === defaults) return 'unchanged'
        const rows = await runner().run(setQueueDefaults, { ...target, defaults, before })
        return rows.length === 0 ? 'stale' : { defaults }
      }
    }
  }
}

function toState(row: QueueStateRow): QueueState {
  return {
    pausedSince: timeText(row.paused_at),
    pausedBy: row.paused_by,
    pausedWhy: row.paused_why,
    heldUntil: timeText(row.held_until),
    limits: limitsFrom(decodeLimits(row.override)),
    defaults: defaultsFrom(row.defaults ?? '{}'),
  }
}

function timeText(time: number | null): string | null {
  return time === null ? null : dateFrom(time).toISOString()
}
