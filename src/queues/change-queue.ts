import { isDeepStrictEqual } from 'node:util'
import type {
  ChangeQueue,
  QueueChange,
  QueueChangeOptions,
  QueueChangeResult,
  QueueState,
} from '../core/contracts/queue-changes.ts'
import { checkStoredQueue } from '../core/names.ts'
import { hasGroup, queueOf } from '../core/stored-queue.ts'
import type { StoredQueue } from '../core/stored-queue.ts'
import { dateFrom } from '../core/time/instant-text.ts'
import type { Warn } from '../core/warn.ts'
import type { Runner } from '../database/connections/executor.ts'
import { clientError, InvalidOptionError } from '../errors.ts'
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

interface Plan {
  readonly type: QueueChange['type']
  readonly storesValues: boolean
  readonly write: Write
}

const MAX_ATTEMPTS = 100

/** The changes of one queue or group run in the order of the calls. Otherwise a resume could overtake its pause. */
export function createChangeQueue(dependencies: Dependencies): ChangeQueue {
  const latest = new Map<StoredQueue, Promise<QueueChangeResult>>()
  return async (queue, change, { seen, ...options }) => {
    const target = readTarget(change, queue, options)
    const plan = { ...planWrite(change, target, dependencies), seen }
    const start = (): Promise<QueueChangeResult> => compareAndSet(target.queue, plan, dependencies)
    const result = latest.get(target.queue)?.then(start, start) ?? start()
    latest.set(target.queue, result)
    try {
      return await result
    } finally {
      if (latest.get(target.queue) === result) latest.delete(target.queue)
    }
  }
}

/**
 * Reads the state, and writes only if the value that it replaces is still the same. Otherwise it starts again. So the
 * comparison with `seen` is atomic with the write, and the audit log has the true old value.
 */
async function compareAndSet(
  queue: StoredQueue,
  { type, storesValues, write, seen }: Plan & Pick<QueueChangeOptions, 'seen'>,
  dependencies: Dependencies,
): Promise<QueueChangeResult> {
  const { runner, queueSettings } = dependencies
  if (storesValues) await rejectPattern(runner(), queueOf(queue))
  else await checkWildcard(dependencies, type, queueOf(queue))
  for (let tries = 0; tries < MAX_ATTEMPTS; tries += 1) {
    const [row] = await runner().run(queueState, { queue })
    if (row === undefined) throw new Error('queue_state returned no row')
    const before = toState(row)
    if (!isDeepStrictEqual({ ...before, ...seen }, before))
      return { outcome: 'conflict', before, after: before }
    const written = await write(row)
    if (written === 'stale') continue
    await queueSettings.readChange(runner())
    if (written === 'unchanged') return { outcome: written, before, after: before }
    return { outcome: 'changed', before, after: toState({ ...row, ...written }) }
  }
  throw clientError(
    `queues.${type}() had no effect in ${MAX_ATTEMPTS} attempts. Another process may be changing the queue. Try again.`,
    { statement: queueState.name, retryable: true },
  )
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
function planWrite(change: QueueChange, target: Target, { runner }: Dependencies): Plan {
  const { type } = change
  switch (type) {
    case 'pause': {
      const write: Write = async (row) => {
        if (row.paused_at !== null) return 'unchanged'
        const [paused] = await runner().run(pauseQueue, target)
        if (paused === undefined) return 'stale'
        return { paused_at: paused.paused_at, paused_by: target.by, paused_why: target.why }
      }
      return { type, storesValues: false, write }
    }
    case 'resume': {
      const write: Write = async ({ paused_at, held_until }) => {
        const ended = { paused_at, held_until: change.keepHold ? null : held_until }
        if (ended.paused_at === null && ended.held_until === null) return 'unchanged'
        const rows = await runner().run(resumeQueue, { ...target, ...ended })
        const hold = change.keepHold ? held_until : null
        const resumed = { paused_at: null, paused_by: null, paused_why: null, held_until: hold }
        return rows.length === 0 ? 'stale' : resumed
      }
      return { type, storesValues: false, write }
    }
    case 'limit': {
      const stored = (hasGroup(target.queue) ? readGroupLimits : readQueueLimits)(change.limits)
      const limits = JSON.stringify(stored)
      const storesValues = Object.keys(stored).length > 0
      // An empty reason removes the stored one. Without a reason, the same limits keep theirs.
      const why = target.why === '' ? null : target.why
      const write: Write = async ({ override: before, override_why }) => {
        const hasNewReason = storesValues && target.why !== null && why !== override_why
        if (isDeepStrictEqual(decodeLimits(before), stored) && !hasNewReason) return 'unchanged'
        const rows = await runner().run(overrideLimits, { ...target, why, limits, before })
        return rows.length === 0 ? 'stale' : { override: limits, override_why: why }
      }
      return { type, storesValues, write }
    }
    case 'set': {
      const defaults = encodeDefaults(change.defaults)
      const write: Write = async ({ defaults: before }) => {
        if (before === defaults) return 'unchanged'
        const rows = await runner().run(setQueueDefaults, { ...target, defaults, before })
        return rows.length === 0 ? 'stale' : { defaults }
      }
      return { type, storesValues: defaults !== null, write }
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
    limitsWhy: row.override === '{}' ? null : row.override_why,
    defaults: defaultsFrom(row.defaults ?? '{}'),
  }
}

function timeText(time: number | null): string | null {
  return time === null ? null : dateFrom(time).toISOString()
}
