import { RECORD_SEPARATOR } from '../../../core/json.ts'
import { findRoundedIntegers } from '../../../core/rounded-integers.ts'
import { OMITTED, SAME_IDS } from './claim-statements.ts'
import { PLAIN_OPTIONS } from '../../../jobs/define/policy.ts'
import type { PackedJobs, ClaimDefaultParams, Stamp, UnusualJob } from './claim-statements.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { ProbeSpace } from '../plan/probes.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'

/**
 * What most jobs of a claim have in common. The worker sends it with the claim, and the response has only
 * what differs. For example, with the kind `mail` and priority 5 as defaults, three jobs may come back as:
 *
 *   ids:      'A,B,C'
 *   payloads: '{"to":1}␞{"to":2}␞{"to":3}'
 *   unusual:  '[["B","mail","default",0,60000,1,0,null]]'   B has priority 0
 *
 * The defaults are those of the last job claimed. If they are wrong, the response is only longer.
 */
export type ClaimDefaults = Pick<ClaimedRow, 'kind' | 'queue' | 'priority' | 'lease_ms' | 'options'>

const INITIAL_PRIORITY = 5
const INITIAL_LEASE_MS = 60_000

/** The defaults of a worker's first claim. */
export function initialDefaults({ queues, kindSets }: ProbeSpace): ClaimDefaults {
  return {
    kind: kindSets[0]?.kinds[0] ?? '',
    queue: queues[0] ?? '',
    priority: INITIAL_PRIORITY,
    lease_ms: INITIAL_LEASE_MS,
    options: PLAIN_OPTIONS,
  }
}

/** The defaults of the next claim: the last job of this one. */
export function defaultsFrom(jobs: readonly ClaimedRow[], before: ClaimDefaults): ClaimDefaults {
  const last = jobs.at(-1)
  if (last === undefined) return before
  const { kind, queue, priority, lease_ms, options } = last
  return { kind, queue, priority, lease_ms, options }
}

export function defaultParams(defaults: ClaimDefaults): ClaimDefaultParams {
  return {
    usual_kind: defaults.kind,
    usual_queue: defaults.queue,
    usual_priority: defaults.priority,
    usual_lease_ms: defaults.lease_ms,
    usual_options: defaults.options,
  }
}

interface SentClaim {
  readonly defaults: ClaimDefaults
  readonly now: number
  readonly claim: number
  /** The length of the leases, if the claim has chosen it. */
  readonly leaseMs?: number | null
}

/** The jobs of a claim, each complete, in any order. `now` is the time of the claim. */
export function claimedRows(
  response: PackedJobs | undefined,
  { defaults, now, claim, leaseMs = null }: SentClaim,
): readonly ClaimedRow[] {
  if (response === undefined || response.ids === null) return []
  const due = parseArray<number>(inBrackets(response.due))
  const keys = parseArray<string | null>(response.keys)
  const payloads = parsePayloads(response)
  const claimInfo = {
    now,
    claim,
    leaseMs,
    meanLength: (response.payloads?.length ?? 0) / due.length,
    created: new LazyTimes(response.created),
  }
  const unusual = new Map(
    parseArray<UnusualJob>(response.unusual).map((row) => [row[0], sharedFrom(row, claimInfo)]),
  )
  const stamps = new Map(parseArray<Stamp>(response.stamps).map((stamp) => [stamp[0], stamp]))
  const { kind, queue, priority, lease_ms } = defaults
  // A usual job is in its first run, and has no failures or carry.
  const usual = sharedFrom(['', kind, queue, priority, lease_ms, 1, 0, null], claimInfo)
  return split(response.ids, ',').map((id, index) => {
    const stamp = stamps.get(id)
    const payload = payloads.indexOf(id, index)
    return new Claimed(unusual.get(id) ?? usual, {
      job_id: id,
      due_at: (due[index] ?? 0) / 1_000,
      dedup_key: keys[index] ?? null,
      bodyIndex: payload,
      payload: payloads.texts[payload] ?? null,
      decoded: payloads.values[payload],
      options: stamp === undefined ? defaults.options : stamp[1],
      input_version: stamp?.[2] ?? null,
      scheduled_at: stamp?.[3] ?? null,
    })
  })
}

/** Jobs that have the same values share one object with them, because thousands may wait in memory. */
class Claimed implements ClaimedRow {
  readonly job_id: string
  readonly due_at: number
  readonly dedup_key: string | null
  payload: string | null
  decoded: unknown
  readonly options: string | null
  readonly input_version: number | null
  readonly scheduled_at: number | null
  carry: string | null
  readonly #shared: Shared
  readonly #bodyIndex: number

  constructor(shared: Shared, own: OwnValues) {
    this.job_id = own.job_id
    this.due_at = own.due_at
    this.dedup_key = own.dedup_key
    this.payload = own.payload
    this.decoded = own.decoded
    this.options = own.options
    this.input_version = own.input_version
    this.scheduled_at = own.scheduled_at
    this.carry = shared.carry
    this.#shared = shared
    this.#bodyIndex = own.bodyIndex
  }

  get created_at(): number {
    return this.#shared.created.at(this.#bodyIndex) ?? this.due_at
  }

  get run(): number {
    return this.#shared.run
  }

  get claim(): number {
    return this.#shared.claim
  }

  get kind(): string {
    return this.#shared.kind
  }

  get queue(): StoredQueue {
    return this.#shared.queue
  }

  get priority(): number {
    return this.#shared.priority
  }

  get failures(): number {
    return this.#shared.failures
  }

  get lease_ms(): number {
    return this.#shared.lease_ms
  }

  get lease_ends_at(): number {
    return this.#shared.leaseEndsAt
  }

  get meanLength(): number {
    return this.#shared.meanLength
  }
}

type OwnValues = Pick<
  ClaimedRow,
  'job_id' | 'due_at' | 'dedup_key' | 'payload' | 'decoded' | 'options'
> & {
  readonly input_version: number | null
  readonly scheduled_at: number | null
  readonly bodyIndex: number
}

/** Few handlers read these times, so they are parsed on demand. */
class LazyTimes {
  readonly #text: string | null
  #times: readonly number[] | undefined

  constructor(text: string | null) {
    this.#text = text
  }

  at(index: number): number | undefined {
    this.#times ??= parseArray<number>(inBrackets(this.#text))
    return this.#times[index]
  }
}

/** Whether the payload or the carry was too long for the claim. It is read when the run starts. */
export function hasOmittedValues({ payload, carry }: ClaimedRow): boolean {
  return payload === OMITTED || carry === OMITTED
}

type Shared = Omit<ClaimDefaults, 'options'> &
  Pick<ClaimedRow, 'run' | 'failures' | 'carry'> &
  Pick<ClaimInfo, 'claim' | 'meanLength' | 'created'> & { readonly leaseEndsAt: number }

interface ClaimInfo extends Omit<SentClaim, 'defaults'> {
  readonly meanLength: number
  readonly created: LazyTimes
}

// With a spread V8 would give the objects different shapes, and reading thousands of them would be slower.
function sharedFrom(
  [, kind, queue, priority, lease_ms, run, failures, carry]: UnusualJob,
  { now, claim, leaseMs, meanLength, created }: ClaimInfo,
): Shared {
  return {
    kind,
    queue,
    priority,
    lease_ms,
    leaseEndsAt: now + (leaseMs ?? lease_ms),
    claim,
    meanLength,
    created,
    run,
    failures,
    carry,
  }
}

/** Either the payloads as JSON strings, or all of them decoded. */
interface Payloads {
  readonly texts: readonly string[]
  readonly values: readonly unknown[]
  /** The index of a job's payload, or -1 if it has none. */
  readonly indexOf: (id: string, index: number) => number
}

/** Payloads come in the order of their ids. Most of the time the jobs have the same order. */
function parsePayloads({ body_ids: payloadIds, payloads }: PackedJobs): Payloads {
  const values = decodeBatch(payloads)
  const texts = values === null ? split(payloads, RECORD_SEPARATOR) : []
  if (payloadIds === SAME_IDS)
    return { texts, values: values ?? [], indexOf: (_id, index) => index }
  const indexById = new Map(split(payloadIds, ',').map((id, index) => [id, index]))
  return { texts, values: values ?? [], indexOf: (id) => indexById.get(id) ?? -1 }
}

// In characters. A decoded payload needs several times as much memory while it waits for its run.
const MAX_BATCH_DECODE_LENGTH = 250_000

/**
 * Decodes short payloads in one call, which takes a third of the time of one call for each. Returns
 * null if they are too long, or if one needs a bigint or is not valid JSON. Then each run decodes its
 * own, and only that one job fails.
 */
function decodeBatch(payloads: string | null): readonly unknown[] | null {
  if (payloads === null || payloads.length > MAX_BATCH_DECODE_LENGTH) return null
  if (findRoundedIntegers(payloads).length > 0) return null
  try {
    return parseArray<unknown>(inBrackets(payloads.replaceAll(RECORD_SEPARATOR, ',')))
  } catch {
    return null
  }
}

function split(text: string | null, separator: string): readonly string[] {
  return text === null ? [] : text.split(separator)
}

function inBrackets(items: string | null): string | null {
  return items === null ? null : `[${items}]`
}

/** The only cast: here the JSON of our own statement comes in. */
function parseArray<Row>(text: string | null): readonly Row[] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- produced by our own statement
  return text === null ? [] : (JSON.parse(text) as readonly Row[])
}
