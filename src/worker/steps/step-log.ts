import { byteLength } from '../../core/text.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import { asLimitError } from './limit-errors.ts'
import type { LostRun, ReadStepRow, StepRow, StepType } from './step-statements.ts'
import type { StoredLog } from './step-store.ts'

/** Identifies the step that the handler requests. */
export interface StepRef {
  readonly name: string
  readonly type: StepType
  readonly renamedFrom?: string | undefined
}

// The name of the row that `restart_job` leaves, and a retry after a hook. Its generation counts for all steps.
const RESTART_ROW = ''
// No step can have such a name.
export const PATCH_PREFIX = 'millrace.patch:'
const MAX_STEPS = 10_000
// Each run reads the whole log.
const LOG_BYTES = { min: 8_000_000, max: 256_000_000, payloads: 30 }
// This many steps may follow a failure beyond the limits, so that the handler can compensate.
const RESERVE = { afterFailure: 100, steps: 1_000, shareOfBytes: 0.25 }
export const SPLIT_WORK_ADVICE =
  'Move a part of the work to another job with run.call(), or start over with run.restart().'

/** What earlier runs of a job have recorded, and the names that this run has used. Steps are found by name. */
export class StepLog {
  hasChildren = false
  /** An earlier run has paused and written follow-ups. */
  hasFollowUps = false
  /** The step that the handler requested last. */
  lastUsed: string | undefined
  /** The last run that has written a row. */
  lastRun = 0
  /** The first run since the last restart. */
  firstRun = 1
  hasPatches = false
  /** As they were loaded, including the hidden ones. */
  rows: readonly ReadStepRow[] = []
  readonly #rows = new Map<string, ReadStepRow>()
  // Hidden rows of steps that a manual retry has forgotten, and of patches.
  readonly #forgotten = new Map<string, ReadStepRow>()
  #lostRuns: readonly LostRun[] = []
  readonly #generations = new Map<string, number>()
  readonly #earlierNames = new Map<string, string>()
  readonly #used = new Set<string>()
  #duplicate: InvalidOptionError | undefined
  #loadedRun = 0
  #steps = 0
  #bytes = 0
  #starts = 0
  #ends = 0
  #failedAt = Number.NEGATIVE_INFINITY
  readonly #maxPayload: number
  readonly #maxBytes: number

  constructor(maxPayload: number) {
    const { min, max, payloads } = LOG_BYTES
    this.#maxPayload = maxPayload
    this.#maxBytes = Math.min(max, Math.max(min, payloads * maxPayload))
  }

  load({ rows: all, lostRuns, hasFollowUps }: StoredLog): void {
    this.hasFollowUps = hasFollowUps === true
    this.#lostRuns = lostRuns
    this.rows = all
    // In the order of the runs, so that a step which got an earlier name back forms no cycle.
    const renamed = all.filter((row) => row.renamed_from !== null).toSorted((a, b) => a.run - b.run)
    for (const { name, renamed_from } of renamed) {
      const first = this.#firstNameOf(renamed_from ?? name)
      if (first !== name) this.#earlierNames.set(name, first)
    }
    for (const row of all) {
      const { name, renamed_from, generation } = row
      if (generation !== null) this.#addGeneration(this.#firstNameOf(name), generation)
      if (isHidden(row)) this.#forgotten.set(name, row).set(renamed_from ?? name, row)
      if (patchOf(row) !== undefined) continue
      this.lastRun = Math.max(this.lastRun, row.run)
      if (name === RESTART_ROW) this.firstRun = row.run + 1
    }
    this.#loadedRun = this.lastRun
    const rows = all.filter((row) => !isHidden(row))
    // During a deployment the earlier release may request a step that the later one has recorded.
    for (const row of rows) if (row.renamed_from !== null) this.#rows.set(row.renamed_from, row)
    for (const row of rows) {
      this.#rows.set(row.name, row)
      this.#starts = Math.max(this.#starts, row.start_order)
      this.#ends = Math.max(this.#ends, row.end_order ?? 0)
      this.hasChildren ||= row.children !== null
      this.count(row)
    }
    const patches = all.filter((row) => patchOf(row) !== undefined)
    this.hasPatches = patches.length > 0
    this.#steps = rows.length + patches.length
  }

  /** Later releases may lack the `renamedFrom` with which the step began. */
  #firstNameOf(name: string): string {
    const earlier = this.#earlierNames.get(name)
    return earlier === undefined ? name : this.#firstNameOf(earlier)
  }

  /** After a manual retry, a step can have a row under each of its names. */
  #addGeneration(name: string, generation: number): void {
    this.#generations.set(name, Math.max(generation, this.#generations.get(name) ?? 0))
  }

  /** The error about a name that was used twice, if there was one. */
  get duplicate(): Error | undefined {
    return this.#duplicate
  }

  /**
   * Throws `InvalidOptionError` if this run has used the name before, and from then on for every name. A
   * `catch` that is meant for a timeout or a failed step must not proceed to compensate.
   */
  use({ name, type, renamedFrom = name }: StepRef): void {
    const taken = [name, renamedFrom].find((each) => this.#used.has(each))
    if (taken !== undefined) {
      const rule = `the step ${describeValue(taken)} exists already. ${duplicateNameAdvice(type, taken)}`
      this.#duplicate ??= new InvalidOptionError('name', taken, rule)
    }
    if (this.#duplicate !== undefined) throw this.#duplicate
    this.#used.add(name).add(renamedFrom)
    this.lastUsed = name
  }

  /** The handler may repeat an invalid call with the same name. */
  release({ name, renamedFrom = name }: StepRef): void {
    for (const each of [name, renamedFrom]) this.#used.delete(each)
  }

  /** Returns the row of the patch, if an earlier run has decided it. */
  usePatch(patch: string): ReadStepRow | undefined {
    this.#used.add(PATCH_PREFIX + patch)
    return this.#forgotten.get(PATCH_PREFIX + patch)
  }

  /** The rows of earlier runs that the handler has not requested yet, including the hidden ones. */
  unusedRows(): readonly ReadStepRow[] {
    return this.rows.filter(
      ({ name, renamed_from }) =>
        name !== RESTART_ROW && !this.hasUsed(name) && !this.hasUsed(renamed_from ?? name),
    )
  }

  hasUsed(name: string): boolean {
    return this.#used.has(name)
  }

  find({ name, renamedFrom = name }: StepRef): ReadStepRow | undefined {
    return this.#rows.get(name) ?? this.#rows.get(renamedFrom)
  }

  /** The row of a step without an outcome, also if a manual retry has forgotten it. */
  findStarted(step: StepRef): ReadStepRow | undefined {
    const { name, renamedFrom = name } = step
    return this.find(step) ?? this.#forgotten.get(name) ?? this.#forgotten.get(renamedFrom)
  }

  /** The lost runs in which the step of this row may have been running. Without a row: a step that follows the log. */
  lostRunsOf(row: ReadStepRow | undefined): readonly LostRun[] {
    const since = row?.run ?? this.#loadedRun
    return this.#lostRuns.filter(({ run, at }) => run >= since && at >= (row?.until ?? 0))
  }

  /** A call that a manual retry has forgotten takes a new position in the order, as a forgotten step does. */
  resume(row: ReadStepRow, now: number): StepRow {
    if (row.run > (row.retried_after ?? 0)) return row
    this.#starts += 1
    return { ...row, start_order: this.#starts, started_at: now }
  }

  /** The idempotency key of a step. It changes at a restart, and when a manual retry repeats a completed step. */
  idempotencyKey(jobId: string, { name, renamedFrom = name }: StepRef): string {
    const firstName = this.#firstNameOf(renamedFrom)
    const generation = Math.max(
      this.#generations.get(RESTART_ROW) ?? 0,
      this.#generations.get(name) ?? 0,
      this.#generations.get(firstName) ?? 0,
    )
    return `${jobId}${generation === 0 ? '' : `.${generation}`}/${firstName}`
  }

  /** The row of a step that starts now. Throws `InvalidOptionError` if the log is full. */
  start({ name, type, renamedFrom }: StepRef, now: number): StepRow {
    const hasReserve = this.#starts - this.#failedAt < RESERVE.afterFailure
    const { steps, shareOfBytes } = hasReserve ? RESERVE : { steps: 0, shareOfBytes: 0 }
    const isTooLarge = this.#bytes >= this.#maxBytes * (1 + shareOfBytes)
    if (this.#steps >= MAX_STEPS + steps || isTooLarge) {
      const rule = `the job has ${this.#steps} steps with ${this.#bytes} bytes of results, and the limits are ${MAX_STEPS} and ${this.#maxBytes}. ${SPLIT_WORK_ADVICE}`
      if (!isTooLarge || this.#maxBytes === LOG_BYTES.max)
        throw asLimitError(new InvalidOptionError('name', name, rule))
      const advice = `the step ${describeValue(name)} cannot start: ${rule} Or raise maxPayload: the results may total ${LOG_BYTES.payloads} times as much.`
      throw asLimitError(new InvalidOptionError('maxPayload', this.#maxPayload, advice))
    }
    const isCall = type === 'call' || type === 'call-many'
    this.hasChildren ||= isCall
    this.#steps += 1
    if (!name.startsWith(PATCH_PREFIX)) this.#starts += 1
    return {
      name,
      type,
      outcome: 'waiting',
      started_at: now,
      until: null,
      start_order: this.#starts,
      end_order: null,
      retried_after: null,
      children: isCall ? 0 : null,
      is_starting: isCall,
      renamed_from: renamedFrom ?? null,
      is_handled: null,
      generation: null,
      failures: null,
      failed_attempts: null,
      is_last_attempt: null,
      accepts: null,
      signal_id: null,
      input_hash: null,
      value: null,
    }
  }

  /** To be called when the handler gets the failure of the step with this entry, or an error about a call. */
  failed(entry: number = this.#starts): void {
    this.#failedAt = Math.max(this.#failedAt, entry)
  }

  /** The position of the next outcome in the order in which every run gets them. */
  nextEnd(): number {
    this.#ends += 1
    return this.#ends
  }

  isLastEnd({ end_order }: StepRow): boolean {
    return end_order === this.#ends
  }

  /** To be called for each outcome that is recorded. */
  count({ value }: StepRow): void {
    if (value !== null) this.#bytes += byteLength(value)
  }
}

/** The name of the patch that this row decides, if any. */
export function patchOf({ name }: StepRow): string | undefined {
  return name.startsWith(PATCH_PREFIX) ? name.slice(PATCH_PREFIX.length) : undefined
}

/** Whether the row is hidden, or is that of a call which starts again after a manual retry. */
export function isForgotten(row: ReadStepRow): boolean {
  return isHidden(row) || row.run <= (row.retried_after ?? 0)
}

function isHidden({ start_order, outcome }: StepRow): boolean {
  return start_order === 0 && outcome === 'waiting'
}

function duplicateNameAdvice(type: StepType, name: string): string {
  if (type === 'signal') {
    return `To send reminders meanwhile, wait once with the whole timeout, and race that promise with run.sleep(). For several signals, use run.receive() with a new name each time.`
  }
  const example = `\`${name} \${id}\``
  return type === 'call' || type === 'call-many'
    ? `Give each call its own name, such as { name: ${example} }.`
    : `Give each step its own name, such as ${example}.`
}
