import { defineJob, defineOutbox, typed } from 'millrace'
import type { HookInput, JobKind, OutboxDefinition } from 'millrace'
import type { Combination } from './dimensions.ts'

/** One execution of a combination. Its name is that of its kind, its queue and its lock. */
export interface Trial extends Combination {
  readonly name: string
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

type Kind<In, State = undefined, Result = unknown> = JobKind<{
  name: string
  input: In
  parsed: In
  carry: State
  result: Result
}>

/** Its result is the number of the run that returned it. */
export type TrialKind = Kind<Input, Carry, number>

/** The key of the job that the event hits. Jobs with other keys are healthy. */
export const SUBJECT = 'subject'
export const GROUP = 'tenant'
export const ITEMS: readonly number[] = [0, 1, 2, 3]
export const LAST_ITEM = 3
export const LEASE_MS = 4_000
export const TIMEOUT_MS = 2_000
export const GRACE_MS = 1_500
export const BACKOFF_MS = 300
export const RATE_INTERVAL_MS = 100
export const BATCH_SIZE = 8
export const WITHIN_MS = 250

export const RETRIES: Record<Combination['retry'], { failures: number; crashes?: number }> = {
  failures: { failures: 4 },
  crashes: { failures: 4, crashes: 2 },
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
export const child: Kind<{ trial: string; fails: boolean }> = defineJob('child', {
  input: typed<{ trial: string; fails: boolean }>(),
  lease: LEASE_MS,
})
/** Completes as soon as it gets a connection for a transaction, which it awaits under this lock. */
export const emptyTransaction: Kind<{ lock?: string }> = defineJob('empty-transaction', {
  input: typed<{ lock?: string }>(),
  lease: LEASE_MS,
})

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
  debounce: { dedup: { key, debounce: 100 } },
  throttle: { dedup: { key, throttle: '1h' } },
  live: { dedup: { key, scope: 'live' } },
  rerun: { dedup: { key, scope: 'live', rerun: true } },
  'merging-rerun': { dedup: { key, scope: 'live', rerun: true }, merge },
  record: { dedup: { key, scope: 'record' } },
} as const

const LIMITS = {
  none: {},
  group: { group: key },
  'group-1': { group: GROUP, limits: { perGroup: { concurrency: 1 } } },
  'queue-1': { group: key, limits: { concurrency: 1 } },
  'queue-2': { limits: { concurrency: 2 } },
  'cap-1': {},
  rate: { limits: { rate: { limit: 1, per: RATE_INTERVAL_MS } } },
} as const

export function kindOf(trial: Trial): TrialKind {
  return defineJob(trial.name, {
    input: typed<Input>(),
    result: typed<number>(),
    carry: { item: 0, attempts: 0 },
    ...sharedOptions(trial),
    ...DEDUP[trial.dedup],
    ...(trial.hook === 'set' && { whenDead: hook, whenCancelled: hook }),
    ...(trial.timeout === 'set' && { timeout: (input: Input) => timeoutOf(trial, input.key) }),
  })
}

export function outboxOf(
  trial: Trial,
): OutboxDefinition<{ name: string; input: Input; message: Input }> {
  return defineOutbox(trial.name, {
    message: typed<Input>(),
    key,
    ...sharedOptions(trial),
    ...(trial.timeout === 'set' && { timeout: timeoutOf(trial, SUBJECT) }),
  })
}

function sharedOptions({ name, retry, limit }: Trial) {
  const backoff = { type: 'fixed', base: BACKOFF_MS, jitter: 0 } as const
  return { queue: name, lease: LEASE_MS, retry: { ...RETRIES[retry], backoff }, ...LIMITS[limit] }
}

/** A job that waits for another event must not time out first. */
function timeoutOf({ event }: Trial, key: string): number {
  return key === SUBJECT && !['timeout', 'hang'].includes(event) ? 600_000 : TIMEOUT_MS
}
