import type { Warn } from '../../core/warn.ts'
import type { DedupSettings, NewJob } from '../../jobs/enqueue/new-job.ts'
import type { DedupMode } from '../../jobs/define/dedup-options.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { Definition } from '../../jobs/define/definition.ts'
import { readInput } from '../../jobs/define/input.ts'
import { defineJob } from '../../jobs/define/kind.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { decodePolicy } from '../../jobs/define/policy.ts'
import type { BeginFireRow } from './fire-statements.ts'

/** The kinds that are defined here, by name. */
export type KnownKinds = ReadonlyMap<string, JobKind>

/**
 * The job of a schedule with a dedup key, built from its row.
 *
 * If `merge` is a string, the row has it. A function is only in the code, so such a schedule is
 * fired by workers that handle its kind. There are two exceptions: `runNow` in another process, and
 * a kind that can no longer read the input. Then the job is not merged, so that it is not lost.
 */
export async function firedJob(
  row: BeginFireRow & { readonly id: string },
  { kinds, warnOnce }: { readonly kinds: KnownKinds; readonly warnOnce?: Warn },
): Promise<NewJob> {
  const policy = decodePolicy(row.options)
  const { definition, parsed } = await mergingOf(row, kinds.get(row.kind))
  const { passed, acrossGroups }: Pick<DedupSettings, 'passed'> & DedupMode = JSON.parse(row.dedup)
  const mode = { ...modeFrom(row.dedup), acrossGroups }
  const fire = { warn: warnOnce }
  return {
    id: row.id,
    hasCustomId: false,
    kind: row.kind,
    payload: row.payload,
    keyed: { key: row.dedup_key, mode, definition, parsed, passed, fire },
    stamp: {
      queue: row.queue,
      priority: row.priority,
      leaseMs: row.lease_ms,
      expiresAfterMs: row.expires_after_ms,
      expiresAt: null,
      delayMs: null,
      at: null,
      policy,
      policyText: row.options,
    },
  }
}

interface Merging {
  readonly definition: Definition
  readonly parsed: unknown
}

/** How a job merges that was stored without its kind. `kind`: the one of that name, if this process has it. */
export async function mergingOf(
  row: Pick<BeginFireRow, 'kind' | 'merge' | 'payload'>,
  kind: JobKind | undefined,
): Promise<Merging> {
  const { merge } = row
  if (merge === 'keep' || merge === 'replace') return withMergeMode(row.kind, merge)
  if (merge !== 'function' || kind === undefined) return withMergeMode(row.kind, 'independent')
  try {
    const definition = definitionOf(kind)
    const parsed: unknown = await readInput(definition, row.payload)
    return { definition, parsed }
  } catch {
    return withMergeMode(row.kind, 'independent')
  }
}

function withMergeMode(kind: string, merge: 'keep' | 'replace' | 'independent'): Merging {
  return { definition: definitionOf(defineJob(kind, { merge })), parsed: undefined }
}

/**
 * The mode that `register_schedule` stored. One that only a later release knows counts as the
 * default.
 */
function modeFrom(text: string): DedupMode {
  const stored: Readonly<Record<string, unknown>> = JSON.parse(text)
  const { type, rerun, windowMs, atMostMs } = stored
  const due = stored['due'] === 'new' ? ({ due: 'new' } as const) : {}
  const backoff = stored['keepBackoff'] === true ? ({ keepBackoff: true } as const) : {}
  const scope = stored['lacksScope'] === true ? ({ lacksScope: true } as const) : {}
  if (type === 'live') return { type, rerun: rerun === true, ...due, ...backoff }
  // Only releases up to 0.8.0 have stored this scope.
  if (type === 'record') return { type }
  if (type === 'throttle' && typeof windowMs === 'number') return { type, windowMs }
  if (type === 'debounce' && typeof windowMs === 'number') {
    const window = { windowMs, atMostMs: typeof atMostMs === 'number' ? atMostMs : null }
    return { type, ...window, ...scope, rerun: rerun === true }
  }
  return { type: 'pending', ...scope, ...due, ...backoff }
}
