import { defineJob, defineOutbox, typed } from 'millrace'
import type { HookInput, JobKind, QueueLimits, OutboxDefinition, Schema } from 'millrace'
import type { Dedup } from '../../../src/jobs/define/dedup-options.ts'
import { z } from 'zod'
import type { Combination } from './dimensions.ts'

/** One execution of a combination. Its name is that of its kind, its queue and its lock. */
export interface Trial extends Combination {
  readonly name: string
  /** The trial as the release before its `change` declares it. */
  readonly isOld?: true
}

export interface Input {
  readonly key: string
  /** The number of the call for its key. A merge function collects several. */
  readonly revisions: readonly number[]
}

export interface Carry {
  item: number
  attempts: number
}

export interface FollowUp {
  readonly trial: string
  readonly job: string
  readonly revision: number
  readonly label: string
  readonly at?: number
}

interface ChildInput {
  readonly trial: string
  readonly fails: boolean
  readonly emits: boolean
  readonly key?: string | undefined
  /** Its call lacks `dedup: null`. */
  readonly isMistake?: boolean
  readonly gathered?: { readonly parent: string; readonly index: number }
}

export interface Chunk {
  readonly text: string
  readonly revision?: number
}

type Kind<In, State = undefined, Result = unknown, Output = unknown> = JobKind<{
  name: string
  input: In
  parsed: In
  carry: State
  result: Result
  output?: Schema<Output, Output>
  signals?: { vote: Schema<number, number>; note: Schema<number, number> }
}>

/** Its result is the number of the run that returned it. */
export type TrialKind = Kind<Input, Carry, number, Chunk>

/** The key of the job that the event hits. Jobs with other keys are healthy. */
export const SUBJECT = 'subject'
export const GROUP = 'tenant'
export const ITEMS: readonly number[] = [0, 1, 2, 3]
export const LAST_ITEM = 3
/** The indexes of the children of `run.gather`. */
export const GATHERED: readonly number[] = [0, 1]
export const PROVIDER_ERROR = 'ProviderError'
export const LEASE_MS = 4_000
export const TIMEOUT_MS = 2_000
export const GRACE_MS = 1_500
export const BACKOFF_MS = 300
export const DEBOUNCE_MS = 100
export const RATE_INTERVAL_MS = 100
export const MERGED_COST = 20
export const BATCH_SIZE = 8
export const WITHIN_MS = 250

export const INPUT: z.ZodType<Input, Input> = z.object({
  key: z.string(),
  revisions: z.array(z.number()),
})

export const RETRIES: Record<Combination['retry'], { failures: number; crashes?: number }> = {
  failures: { failures: 4 },
  crashes: { failures: 4, crashes: 2 },
  'one-failure': { failures: 1, crashes: 3 },
  'at-most-once': { failures: 1, crashes: 1 },
}

/** No worker handles it: the rules only count its jobs. */
export const followUp: Kind<FollowUp> = defineJob('follow-up', {
  input: typed<FollowUp>(),
  queue: 'follow-ups',
})
export const hook: Kind<HookInput> = defineJob('hook', {
  input: typed<HookInput>(),
  lease: LEASE_MS,
})
export const child: Kind<ChildInput> = defineJob('child', {
  input: typed<ChildInput>(),
  result: typed<unknown>(),
  output: typed<Chunk>(),
  emitTo: 'parent',
  dedup: { key: (input) => input.key, scope: 'record' },
  keep: { completed: '1d' },
  lease: LEASE_MS,
})
/** Completes as soon as it gets a connection for a transaction, which it awaits under this lock. */
export const emptyTransaction: Kind<{ lock?: string }> = defineJob('empty-transaction', {
  input: typed<{ lock?: string }>(),
  lease: LEASE_MS,
})

const SIGNALS = { vote: typed<number>(), note: typed<number>() }

const key = (input: Input): string => input.key

const merge = (existing: { input: Input }, { input }: { input: Input }) => ({
  input: { key: input.key, revisions: [...existing.input.revisions, ...input.revisions] },
  carry: { item: 0, attempts: 0 },
})

const DEDUP = {
  none: {},
  replace: { dedup: key },
  keep: { dedup: key, merge: 'keep' },
  merge: { dedup: key, merge },
  independent: { dedup: key, merge: 'independent' },
  debounce: { dedup: { key, debounce: DEBOUNCE_MS } },
  throttle: { dedup: { key, throttle: '1h' } },
  live: { dedup: { key, scope: 'live' } },
  rerun: { dedup: { key, scope: 'live', rerun: true } },
  'merging-rerun': { dedup: { key, scope: 'live', rerun: true }, merge },
  'keeping-rerun': { dedup: { key, scope: 'live', rerun: true }, merge: 'keep' },
  record: { dedup: { key, scope: 'record' }, keep: { completed: '1d' } },
} as const

function dedupWithBackoff({ dedup }: Trial) {
  return dedup === 'replace' || dedup === 'merge'
    ? { key, keepBackoff: true }
    : { key, keepBackoff: true, scope: 'live' as const, rerun: dedup !== 'live' }
}

/** A workflow must name a scope. Other handlers keep a key alone, unless they wait as a live debounce. */
function namedScope({ workflow, dedup, debounceScope, keepBackoff }: Trial) {
  if (debounceScope === 'live')
    return { dedup: { ...DEDUP.debounce.dedup, scope: 'live', rerun: true } } as const
  if (workflow === 'none') return {}
  if (dedup === 'debounce') return { dedup: { ...DEDUP.debounce.dedup, scope: 'pending' } } as const
  if (!['replace', 'keep', 'merge'].includes(dedup)) return {}
  return { dedup: { key, scope: 'pending', keepBackoff: keepBackoff === 'set' } } as const
}

/** Revision 3 alone has another tenant than revisions 2 and 3 after a merge. */
const tenantOf = ({ revisions }: Input): string => `tenant-${Math.ceil(Math.min(...revisions) / 2)}`

/** Without `acrossGroups`, a second tenant of a key would be refused. */
function tenantFunction({ dedup, acrossGroups }: Trial): (input: Input) => string {
  return dedup === 'none' || acrossGroups === 'set'
    ? tenantOf
    : ({ key }) => `tenant-${key.length % 2}`
}

function dedupAcrossGroups(trial: Trial) {
  const { dedup = key }: { dedup?: Dedup<Input> } = {
    ...(trial.keepBackoff === 'set' ? { dedup: dedupWithBackoff(trial) } : DEDUP[trial.dedup]),
    ...namedScope(trial),
  }
  return { ...(typeof dedup === 'object' ? dedup : { key: dedup }), acrossGroups: true }
}

const costOf = ({ key, revisions }: Input): number =>
  key === SUBJECT && revisions.length > 1 ? MERGED_COST : 1

interface LimitOptions {
  readonly group?: string | ((input: Input) => string)
  readonly cost?: (input: Input) => number
  readonly limits?: QueueLimits
}

const TURNS = {
  priority: { priorityFirst: true },
  cost: { by: 'cost' },
  both: { priorityFirst: true, by: 'cost' },
} as const

function limitOptions(trial: Trial): LimitOptions {
  const options = basicLimitOptions(trial)
  const { rate, ...others } = options.limits ?? {}
  const counts = trial.limit === 'cost' ? 'cost' : 'runs'
  const limits: QueueLimits = {
    ...(trial.quota === 'rates' && rate
      ? {
          ...others,
          rates: [
            { limit: 1_000, per: '1d', burst: 1_000, counts: 'runs' },
            { ...rate, counts },
          ],
        }
      : options.limits),
    ...(trial.quota === 'counts-jobs' && options.limits && { counts: 'jobs' }),
    ...(trial.turns !== 'none' && { turns: TURNS[trial.turns] }),
  }
  return { ...options, ...(Object.keys(limits).length > 0 && { limits }) }
}

export function concurrencyOf({ limit }: Trial): number {
  return limit === 'tenant' ? 1 : Number(limit.split('-')[1] ?? Infinity)
}

function basicLimitOptions(trial: Trial): LimitOptions {
  const { limit, change, isOld } = trial
  const max = isOld && change === 'tightens-limit' ? 10 : 1
  const rate = { limit: max, per: RATE_INTERVAL_MS }
  const perGroup = { concurrency: max }
  return {
    none: {},
    group: { group: key },
    'group-1': { group: GROUP, limits: { perGroup } },
    'queue-1': { group: key, limits: { concurrency: max } },
    'queue-2': { limits: { concurrency: 2 * max } },
    'cap-1': {},
    rate: { limits: { rate } },
    tenant: { group: tenantFunction(trial), limits: { perGroup } },
    cost: { cost: costOf, limits: { rate } },
  }[limit]
}

export function kindOf(trial: Trial): TrialKind {
  // A stored declaration can supply only a constant timeout.
  const hasCode = !isUntyped(trial)
  return defineJob(trial.name, {
    input: schemaOf(trial),
    result: typed<number>(),
    carry: { item: 0, attempts: 0 },
    ...sharedOptions(trial),
    ...DEDUP[trial.dedup],
    ...(trial.keepBackoff === 'set' && { dedup: dedupWithBackoff(trial) }),
    ...namedScope(trial),
    ...(trial.acrossGroups === 'set' && { dedup: dedupAcrossGroups(trial) }),
    ...(trial.output !== 'none' && { output: typed<Chunk>() }),
    ...((trial.workflow === 'signals' || trial.ending === 'receive') && { signals: SIGNALS }),
    ...(trial.steps === 'checked' && { calls: { onMismatch: 'fail' } as const }),
    ...(trial.hook === 'set' && { whenDead: hook, whenCancelled: hook }),
    ...(trial.timeout === 'set' && {
      timeout: hasCode ? (input: Input) => timeoutOf(trial, input.key) : timeoutOf(trial, SUBJECT),
    }),
  })
}

export function outboxOf(
  trial: Trial,
): OutboxDefinition<{ name: string; input: Input; message: Input }> {
  return defineOutbox(trial.name, {
    message: schemaOf(trial),
    onDead: trial.onDead,
    key,
    ...sharedOptions(trial),
    ...(trial.timeout === 'set' && { timeout: timeoutOf(trial, SUBJECT) }),
  })
}

function schemaOf({ input }: Trial): Schema<Input, Input> {
  return input === 'valid' ? typed<Input>() : INPUT
}

/** The item with the event, the lock and the at-most-once step. */
export function eventItem({ hit }: Combination): number {
  return hit === 'first' ? 0 : LAST_ITEM
}

/** The items that have a follow-up. A workflow waits before item 2, and must enqueue none before that. */
export function followUpItems({ followUps, workflow }: Combination): readonly number[] {
  if (followUps !== 'per-item') return []
  return workflow === 'none' || workflow === 'steps' ? ITEMS : ITEMS.slice(2)
}

/** A transaction that is not a step completes the job, so it comes last. */
export function transactionItem(trial: Combination): number {
  return trial.workflow === 'none' ? LAST_ITEM : eventItem(trial)
}

/** The first item that a restart or a retry with `from` repeats. */
export function firstRepeatedItem(trial: Combination): number {
  return trial.event === 'retry-from' ? Math.min(1, eventItem(trial)) : 0
}

/** Whether a job waits until the earlier job of its key has ended. */
export function isLive({ dedup, debounceScope }: Combination): boolean {
  return dedup === 'live' || dedup.endsWith('rerun') || debounceScope === 'live'
}

export function gathers({ workflow }: Combination): boolean {
  return ['gathered-children', 'settled-children', 'caught-children'].includes(workflow)
}

export function replacesStep({ steps }: Combination): boolean {
  return steps === 'adds-patch' || steps === 'lacks-patch'
}

export function hasPatch(trial: Combination): boolean {
  return trial.steps === 'checked' || replacesStep(trial)
}

export function hasAtMostOnceStep(trial: Combination): boolean {
  return trial.steps === 'at-most-once' || replacesStep(trial)
}

/** Whether the job would run again after a crash. */
export function mayRepeat({ retry }: Combination): boolean {
  const { failures, crashes = failures } = RETRIES[retry]
  return crashes > 1
}

export function isRetriedById({ event }: Combination): boolean {
  return event === 'retry' || event === 'retry-from'
}

export function beforeChange(trial: Trial): Trial {
  const old = { ...trial, isOld: true } as const
  if (trial.change === 'tightens-limit') return old
  if (trial.change === 'adds-options')
    return { ...old, hook: 'none', timeout: 'none', retry: 'failures' }
  return { ...old, limit: trial.limit === 'cap-1' ? 'cap-1' : 'none' }
}

export function isUntyped({ origin }: Trial): boolean {
  return origin === 'sql' || origin === 'declared'
}

export function queueOf({ name, change, isOld }: Trial): string {
  return isOld && change === 'adds-queue' ? `${name}-old` : name
}

/** What a caller without the kind's code has to pass. */
export function computedOptions(
  trial: Trial,
  input: Input,
): { group?: string; cost?: number; dedup?: string } {
  const { group, cost } = limitOptions(trial)
  return {
    ...(typeof group === 'function' && { group: group(input) }),
    ...(cost !== undefined && { cost: cost(input) }),
    ...(trial.dedup !== 'none' && { dedup: input.key }),
  }
}

export function groupOf(trial: Trial, input: Input): string | undefined {
  const { group } = limitOptions(trial)
  return typeof group === 'function' ? group(input) : group
}

function sharedOptions(trial: Trial) {
  const backoff = { type: 'fixed', base: BACKOFF_MS, jitter: 0 } as const
  return {
    queue: queueOf(trial),
    lease: LEASE_MS,
    retry: { ...RETRIES[trial.retry], backoff },
    ...limitOptions(trial),
  }
}

/** A job that waits for another event must not time out first. */
export function timeoutOf({ event }: Trial, key: string): number {
  return key === SUBJECT && !['timeout', 'hang'].includes(event) ? 600_000 : TIMEOUT_MS
}
