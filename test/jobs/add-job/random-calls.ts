import { defineJob, InvalidOptionError, typed } from 'millrace'
import type { EnqueueOptions, HookInput, JobKind, QueueDefaults, StampedOptions } from 'millrace'
import { definitionOf } from '../../../src/jobs/define/definition.ts'
import type { Dedup } from '../../../src/jobs/define/dedup-options.ts'
import { pick } from '../../torture/random.ts'
import type { Random } from '../../torture/random.ts'
import type { Arguments } from './calls.ts'

export interface Input {
  readonly n: number
  readonly key?: string | undefined
  readonly tenant?: string | undefined
}

export const HOUR_MS = 3_600_000
export const QUEUES = ['default', 'mail', 'a "quoted" é'] as const

const key = (input: Input): string | undefined => input.key

export interface Rule {
  readonly keep?: StampedOptions['keep']
  readonly dedup?: Dedup<Input>
  readonly merge?:
    | 'keep'
    | 'independent'
    | ((existing: { input: Input }, incoming: { input: Input }) => 'keep' | 'replace')
}

export const RULES: Readonly<Record<string, Rule>> = {
  'no dedup': {},
  'a constant key': { dedup: 'a' },
  pending: { dedup: key },
  'pending, keep': { dedup: key, merge: 'keep' },
  'pending, independent': { dedup: key, merge: 'independent' },
  'pending, due new': { dedup: { key, due: 'new' } },
  'pending, keepBackoff': { dedup: { key, keepBackoff: true } },
  live: { dedup: { key, scope: 'live' } },
  'live, keep': { dedup: { key, scope: 'live' }, merge: 'keep' },
  'live, independent': { dedup: { key, scope: 'live' }, merge: 'independent' },
  rerun: { dedup: { key, scope: 'live', rerun: true } },
  'rerun, keep': { dedup: { key, scope: 'live', rerun: true }, merge: 'keep' },
  'pending, acrossGroups': { dedup: { key, acrossGroups: true } },
  'rerun, acrossGroups': { dedup: { key, scope: 'live', rerun: true, acrossGroups: true } },
  record: { dedup: { key, scope: 'record' }, keep: { completed: '5w' } },
  throttle: { dedup: { key, throttle: '90m' } },
  debounce: { dedup: { key, debounce: '1h' } },
  'debounce, rerun': { dedup: { key, debounce: '1h', scope: 'live', rerun: true } },
  'debounce, atMost': { dedup: { key, debounce: '2h', atMost: '150m' } },
}

export function oneOf<const T>(random: Random, values: readonly T[]): T {
  return pick(
    random,
    values.map((value) => [value, 1]),
  )
}

function sometimes<const T>(random: Random, values: readonly T[]): T | undefined {
  return random() < 0.35 ? oneOf(random, values) : undefined
}

export function randomDefaults(random: Random): QueueDefaults {
  const retention = () => sometimes(random, [0, '7d', '30d', '2w', 'forever'])
  return {
    priority: sometimes(random, ['high', 'normal', 'low', 0, 9]),
    retry: {
      failures: sometimes(random, [2, 10, 50]),
      crashes: sometimes(random, [1, 3]),
      backoff: sometimes(random, [
        'linear',
        'exponential',
        { type: 'fixed', base: '2h' },
        { type: 'exponential', base: 250, factor: 1.5, cap: '1.005s', jitter: 0 },
      ]),
    },
    lease: sometimes(random, ['1m', '0.5h', 90_000, '24d']),
    timeout: sometimes(random, ['250ms', '1m', `${1 / 3}h`]),
    expires: sometimes(random, ['100m', '200d']),
    keep: { completed: retention(), cancelled: retention(), dead: retention() },
  }
}

function randomOptions(random: Random): StampedOptions {
  return {
    ...randomDefaults(random),
    queue: sometimes(random, QUEUES),
    group: sometimes(random, ['acme', 'a\\b\n']),
    cost: sometimes(random, [1, 7]),
  }
}

/** Random calls have random groups, so some are refused. Throws any other error. */
export function ifOtherGroup(error: Error & { hint?: string }): undefined {
  if (!(error.hint ?? error.message).includes('in another group has this key')) throw error
}

/** A workflow with a key alone is refused. */
function suitsWorkflow({ dedup, merge }: Rule): boolean {
  if (typeof dedup !== 'object') return merge === 'independent'
  return (dedup.scope ?? dedup.throttle ?? dedup.debounce) !== undefined
}

export interface Subject {
  readonly kind: JobKind
  /** The same call for both producers. */
  call(id: string): { input: Input; options: EnqueueOptions; named: Arguments }
}

export function randomSubject(random: Random, rule: Rule, now: () => number = Date.now): Subject {
  const hook = (name: string) =>
    defineJob(name, { input: typed<HookInput>(), ...randomOptions(random), expires: undefined })
  const computesGroup = random() < 0.3
  const kind = defineJob('sub"ject', {
    input: typed<Input>(),
    carry: 0,
    ...randomOptions(random),
    ...(random() < 0.2 && { expires: new Date(now() + 1_000 * HOUR_MS) }),
    ...(computesGroup && { group: (input: Input) => input.tenant }),
    signals: sometimes(random, [suitsWorkflow(rule) ? { go: typed() } : undefined]),
    whenDead: sometimes(random, [hook('dead')]),
    whenCancelled: sometimes(random, [hook('cancelled')]),
    ...rule,
  })
  const computesKey = 'dedup' in rule && rule.dedup !== 'a'
  const kindHasDue = !/throttle|debounce|record/.test(JSON.stringify(rule))
  const inHours = (hours?: number) =>
    hours === undefined ? undefined : new Date(now() + hours * HOUR_MS)
  return {
    kind,
    call(id) {
      const input = {
        n: random(),
        key: oneOf(random, ['a', 'a', 'a', 'b"é', undefined]),
        tenant: sometimes(random, ['x', 'y']),
      }
      const {
        queue,
        group,
        cost,
        priority: _priority,
        retry,
        ...rest
      }: StampedOptions = random() < 0.5 ? {} : randomOptions(random)
      const priority = sometimes(random, [0, 5, 9])
      const at = inHours(sometimes(random, [-1, 1, 3]))
      const expires = inHours(sometimes(random, [4.5, undefined]))
      const scope =
        input.key === undefined ? undefined : sometimes(random, ['pending', 'live', 'record'])
      const hasDue =
        scope === undefined ? kindHasDue && input.key !== undefined : scope !== 'record'
      // Most calls with `at` are refused without one.
      const dues = ['earlier', 'earlier', 'new'] as const
      const anyDue =
        at === undefined ? sometimes(random, dues) : oneOf(random, [...dues, undefined])
      const due = hasDue ? anyDue : undefined
      const dedup = scope === 'record' ? { key: input.key, scope } : { key: input.key, scope, due }
      if (scope === 'record' && definitionOf(kind).settings.keepCompleted === undefined)
        rest.keep = { ...rest.keep, completed: rest.keep?.completed ?? '10d' }
      const shared = { id, queue, cost, priority }
      return {
        input,
        options: {
          ...shared,
          ...rest,
          retry,
          at,
          ...(expires !== undefined && { expires }),
          group: computesGroup ? undefined : group,
          dedup: input.key === undefined ? undefined : dedup,
        },
        named: {
          ...shared,
          payload: input,
          due_at: at,
          expires_at: expires,
          group_name: computesGroup ? (input.tenant ?? '') : group,
          failures: retry?.failures,
          options: retry
            ? { ...rest, retry: { ...retry, failures: undefined } }
            : rest.keep && rest,
          dedup_key: input.key ?? (computesKey ? '' : undefined),
          dedup_scope: scope,
          dedup_due: due,
        },
      }
    },
  }
}

/** Undefined: the call was refused, because its random options contradict each other. */
export function unlessRefused<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch((error: unknown) => (isRefusal(error) ? undefined : Promise.reject(error)))
}

function isRefusal(error: unknown): boolean {
  return error instanceof InvalidOptionError && ['at', 'expires'].includes(error.option)
}
