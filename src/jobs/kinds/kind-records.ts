import type { Backoff, Curve } from '../../core/backoff.ts'
import { dateFrom } from '../../core/time/instant-text.ts'
import type { WithoutTemporal } from '../../core/time/temporal.ts'
import type { Declaration } from '../define/declaration.ts'
import type { DedupDue } from '../define/dedup-options.ts'
import { limitsFrom } from '../define/limits.ts'
import type { QueueLimits } from '../define/limits.ts'
import type { Keep, Priority, Settings, StampedOptions } from '../define/stamped-options.ts'
import { decodeDeclaration } from './declared-kind.ts'
import type { DeclarationRow } from './kind-statements.ts'

/** What workers have published about a kind. Durations are in milliseconds. */
export interface KindDeclaration {
  /** The constant options, as `defineJob` takes them, without any defaults. */
  readonly options: WithoutTemporal<StampedOptions>
  /** The options that are functions of the input. `dedup` is the dedup key, or an outbox's key. */
  readonly computed: readonly (keyof StampedOptions | 'dedup')[]
  /** Null if the kind has no key, or is an outbox. `key` is absent if it is computed. */
  readonly dedup: {
    readonly key?: string
    readonly scope?: 'pending' | 'live' | 'record'
    readonly due?: DedupDue
    readonly keepBackoff?: boolean
    readonly rerun?: boolean
    readonly throttle?: number
    readonly debounce?: number
    readonly atMost?: number
    readonly acrossGroups?: true
  } | null
  readonly merge: 'keep' | 'replace' | 'independent' | 'function'
  /** The limits that it declares for its queue. `queues.list` has those in effect. */
  readonly limits: WithoutTemporal<QueueLimits>
  /** The names of the kinds that are its hooks. */
  readonly hooks: { readonly whenDead?: string; readonly whenCancelled?: string }
  readonly signals: readonly string[]
  readonly hasInput: boolean
  /** Null if it is not an outbox. */
  readonly outbox: { readonly onDead: 'continue' | 'halt' } | null
  /** When it was first published. */
  readonly appearedAt: Date
  /** The ids of the live workers that declare it. */
  readonly workers: readonly string[]
}

/** A published kind, with the declaration that applies. */
export interface KindRecord extends KindDeclaration {
  readonly kind: string
  /** The different declarations of other live workers, newest first. */
  readonly others: readonly KindDeclaration[]
}

export function kindRecords(rows: readonly DeclarationRow[]): readonly KindRecord[] {
  const records: (KindRecord & { others: KindDeclaration[] })[] = []
  for (const row of rows) {
    const last = records.at(-1)
    if (last?.kind === row.kind) last.others.push(declarationFrom(row))
    else records.push({ kind: row.kind, ...declarationFrom(row), others: [] })
  }
  return records
}

function declarationFrom(row: DeclarationRow): KindDeclaration {
  const { settings, computed, dedup, merge, limits, hooks, signals, hasInput, outbox } =
    decodeDeclaration(row.declaration)
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- built by the statement
  const workers = JSON.parse(row.workers) as string[][]
  return {
    options: optionsFrom(settings),
    computed,
    dedup: dedup === undefined || outbox !== undefined ? null : dedupFrom(dedup),
    merge,
    limits: limitsFrom(limits ?? {}),
    hooks: Object.fromEntries(hooks.map(({ option, kind }) => [option, kind])),
    signals,
    hasInput,
    outbox: outbox === undefined ? null : { onDead: outbox.halts ? 'halt' : 'continue' },
    appearedAt: dateFrom(row.appeared_at),
    workers: workers.flat().toSorted(),
  }
}

export function optionsFrom(settings: Settings): WithoutTemporal<StampedOptions> {
  const { queue, group, cost, failures, crashes, backoff, expiresAt, expiresAfterMs } = settings
  const options = definedFields({
    queue,
    group,
    cost,
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- `defineJob` has checked it
    priority: settings.priority as Priority | undefined,
    retry: definedFields({ failures, crashes, backoff: backoff && backoffFrom(backoff) }),
    lease: settings.leaseMs,
    timeout: settings.timeoutMs,
    expires: typeof expiresAt === 'number' ? dateFrom(expiresAt) : (expiresAfterMs ?? undefined),
    keep: definedFields({
      completed: keepFrom(settings.keepCompleted),
      cancelled: keepFrom(settings.keepCancelled),
      dead: keepFrom(settings.keepDead),
    }),
  } satisfies Record<keyof StampedOptions, unknown>)
  return options ?? {}
}

/** Undefined if there are none. */
function definedFields<T extends object>(fields: T): Partial<T> | undefined {
  const defined: Partial<T> = {}
  for (const key in fields) if (fields[key] !== undefined) defined[key] = fields[key]
  return Object.keys(defined).length === 0 ? undefined : defined
}

function keepFrom(ms: number | null | undefined): WithoutTemporal<Keep> | undefined {
  return ms === null ? 'forever' : ms
}

function backoffFrom({
  type,
  baseMs: base,
  factor,
  capMs: cap,
  jitter,
}: Curve): WithoutTemporal<Backoff> {
  return type === 'exponential' ? { type, base, factor, cap, jitter } : { type, base, cap, jitter }
}

export function dedupFrom({
  mode: { acrossGroups, ...mode },
  ...declared
}: NonNullable<Declaration['dedup']>): KindDeclaration['dedup'] {
  const key = { ...declared, ...(acrossGroups === true && { acrossGroups }) }
  if (mode.type === 'throttle') return { ...key, throttle: mode.windowMs }
  if (mode.type === 'debounce') {
    const { windowMs: debounce, atMostMs: atMost, rerun } = mode
    return {
      ...key,
      debounce,
      ...(atMost !== null && { atMost }),
      ...(rerun === false && { scope: 'pending' }),
      ...(rerun === true && { scope: 'live', rerun }),
    }
  }
  const { type: scope, lacksScope: _lacksScope, ...rest } = { lacksScope: true, ...mode }
  return { ...key, scope, ...rest }
}
