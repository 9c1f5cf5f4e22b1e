import { messageOf } from '../core/error-message.ts'
import { JsonText } from '../core/json-text.ts'
import { checkKey } from '../core/names.ts'
import { PayloadTooLargeError } from '../errors.ts'
import { PENDING } from '../jobs/define/dedup-options.ts'
import { definitionOf } from '../jobs/define/definition.ts'
import type { JobKind } from '../jobs/define/kind.ts'
import type { Stamp } from '../jobs/define/options.ts'
import { usesRecordScope } from '../jobs/define/record-keep.ts'
import type { Priority } from '../jobs/define/stamped-options.ts'
import { prepareJob } from '../jobs/enqueue/new-job.ts'
import type { NewJob, NewJobContext } from '../jobs/enqueue/new-job.ts'
import { declaredSettings } from '../jobs/define/computed-options.ts'
import { readInput } from '../jobs/define/input.ts'
import { reconcile, reconcilePublished } from './declared-options.ts'
import type { Reconciled } from './declared-options.ts'
import { findKind } from './kinds.ts'
import type { Naming, NewKind } from './kinds.ts'
import { placeWork } from './limits.ts'
import type { Loss } from './limits.ts'
import { HAS_FAILED, TOO_LARGE } from './source.ts'
import type { OldJob, OldWork, SourceOptions } from './source.ts'
import { createHash } from 'node:crypto'
import { BASE32_DIGITS } from '../core/id-halves.ts'
import { idPrefixAt } from '../core/id.ts'

// This file decides whether and how each job moves, and `move-jobs.ts` moves each batch in one transaction. Each source
// queue has a folder. `bullmq/redis` also reads Bull 4, whose keys are nearly the same.

// Decides what becomes of an old job, without the database. A dry run and an import both use it.

export interface Rules extends Naming, SourceOptions, Omit<NewJobContext, 'options'> {
  readonly fromSchema: string
  readonly isLargestFirst: boolean
  /** Priorities by old priority. */
  readonly priorities: ReadonlyMap<number, Priority>
}

export type Plan = Move | Stay

export interface Move extends NewKind {
  readonly type: 'move'
  readonly job: NewJob
  readonly notes: readonly string[]
}

export interface Stay {
  readonly type: 'stay'
  readonly why: string
}

export function stay(why: string): Stay {
  return { type: 'stay', why }
}

export function planJob(old: OldJob, rules: Rules): Promise<Plan> {
  const id = movedId(rules.fromSchema, old)
  // PostgreSQL has times that a Date does not have, such as -infinity.
  const dueAt = Math.max(old.dueAt, rules.now)
  return planWork(old, rules, { id, dueAt })
}

interface JobIdentity {
  readonly id?: string
  readonly dueAt?: number
}

/** Checks a job, or the job of a schedule, as `enqueue` does. A job that is rejected stays. */
export async function planWork(
  old: OldWork,
  rules: Rules,
  identity: JobIdentity = {},
): Promise<Plan> {
  if (!isSelected(old, rules)) return stay('--only does not name it')
  if (old.obstacle !== undefined) return stay(old.obstacle)
  const { id, dueAt = rules.now } = identity
  if (!Number.isFinite(dueAt)) return stay('it is never due')
  try {
    const found = findKind(old, rules)
    if (typeof found === 'string') return stay(found)
    const isMessage = found.halts !== undefined
    const { priority, note, losses } = priorityOf(old, rules)
    // With a unit, because a bare number of this size could be taken for a timestamp.
    const due = isMessage
      ? { delay: `${Math.ceil(dueAt - rules.now)}ms` as const }
      : { at: new Date(dueAt) }
    // The old retention, often none, would end the key of such a kind early.
    const keep = usesRecordScope(definitionOf(found.kind).dedup) ? undefined : old.options.keep
    const options = { ...old.options, ...due, id, priority, keep }
    const { prepared, inputNote } = await prepareInput(found.kind, old, { ...rules, options })
    const { stamp, ...declared } = await reconcileWithKind(prepared, found.kind, rules)
    if (id !== undefined && expiresTooSoon(stamp, dueAt, rules.now)) return stay(expiryText(old))
    const { queue, ...placed } = placeWork(old, {
      queue: stamp.queue,
      kinds: rules.kinds,
      isMessage,
      isSchedule: id === undefined,
    })
    const key = isMessage ? old.serial?.key : old.dedupKey
    const isLater = dueAt > rules.now
    const holdsBack = isLater && isMessage && (prepared.keyed !== null || key !== undefined)
    const lost = [
      ...lostFeatures(old),
      ...losses,
      ...placed.losses,
      ...(declared.hasKindsAttempts && old.hasRun === true ? [RUNS_AGAIN] : []),
      ...(holdsBack && old.serial?.isOrdered !== true ? [HOLDS_BACK] : []),
    ]
    const needed = lost.find(({ feature }) => !rules.ignored.some((each) => each === feature))
    if (needed !== undefined) return stay(lossText(needed))
    const job = withKey({ ...prepared, stamp: { ...stamp, queue } }, found.kind, key)
    const notes = [
      isLater && (holdsBack ? LATER_MESSAGE : 'due later'),
      note,
      inputNote,
      ...old.notes.map((text) =>
        declared.hasKindsAttempts && isRetryNote(text) ? HAS_FAILED : text,
      ),
      ...declared.notes,
      ...placed.notes,
      ...lost.map(({ text }) => `ignored: ${text}`),
    ]
    return { type: 'move', ...found, job, notes: notes.filter((each) => each !== false) }
  } catch (error) {
    return stayOnError(error)
  }
}

async function reconcileWithKind(job: NewJob, kind: JobKind, rules: Rules): Promise<Reconciled> {
  const published = rules.kinds === undefined ? rules.published?.get(job.kind) : undefined
  if (published !== undefined) return reconcilePublished(job.stamp, published)
  const definition = definitionOf(kind)
  const parsed = definition.derived.length === 0 ? null : await readInput(definition, job.payload)
  return reconcile(job.stamp, declaredSettings(definition, parsed))
}

// A duration counts from the import. Without a margin, an import that is repeated until nothing is left would
// move each job when it has only a moment to start.
const EXPIRY_MARGIN_MS = 60_000

function expiresTooSoon({ expiresAt, expiresAfterMs }: Stamp, dueAt: number, now: number): boolean {
  if (expiresAt !== null) return expiresAt <= dueAt
  if (expiresAfterMs === null) return false
  return now + expiresAfterMs < dueAt + Math.min(EXPIRY_MARGIN_MS, expiresAfterMs / 2)
}

function expiryText({ options }: OldWork): string {
  return options.expires === undefined
    ? 'would expire before it can run. Raise expires of its kind or queue, or leave it to the old workers'
    : 'would expire before it can run, because its retention ends. Leave it to the old queue, or delete it there'
}

function isRetryNote(text: string | false): boolean {
  return text !== false && text.startsWith(HAS_FAILED)
}

const LATER_MESSAGE = 'due later, and later messages of its key wait for it'

const RUNS_AGAIN: Loss = {
  feature: 'attempts',
  text: 'has already been attempted, and its kind runs at most once',
  hint: 'If that attempt had its effect, delete the job in the old queue',
}

const HOLDS_BACK: Loss = {
  feature: 'order',
  text: 'other jobs overtake it until it is due, but in an outbox they would wait for it',
  hint: 'Leave it to the old workers, or use a kind with limits: { perGroup: { concurrency: 1 } }',
}

export function isSelected({ from }: OldWork, { only }: SourceOptions): boolean {
  return only.length === 0 || only.includes(from)
}

/** For an error thrown by a check, or by a function among the options of a kind. */
export function stayOnError(error: unknown): Stay {
  if (error instanceof PayloadTooLargeError) return stay(TOO_LARGE)
  return stay(messageOf(error))
}

function lostFeatures({ features }: OldWork): readonly Loss[] {
  return Object.entries(features).flatMap(([feature, text]) =>
    text === false ? [] : [{ feature, text }],
  )
}

function lossText({ feature, text, hint }: Loss): string {
  return `${text}. ${hint === undefined ? '' : `${hint}. `}To move it as it is: --ignore ${feature}`
}

const LEVELS: readonly Priority[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]

function priorityOf(
  { priority: old, isDefaultPriorityLast }: OldWork,
  { priorities, isLargestFirst }: Rules,
): {
  readonly priority?: Priority | undefined
  readonly note: string | false
  readonly losses: readonly Loss[]
} {
  // The old default leaves the priority to the kind.
  if (old === 0 && !priorities.has(0)) return { note: false, losses: [] }
  const level =
    isDefaultPriorityLast === true ? Math.round(old) - 1 : 5 + (isLargestFirst ? -old : old)
  const nearest = Math.min(Math.max(0, level), isDefaultPriorityLast === true ? 4 : 9)
  const priority = priorities.get(old) ?? LEVELS[nearest]
  const loss = {
    feature: 'priority',
    text: `priority ${old} is out of range, and would become ${priority} like others`,
    hint: `Choose one from 0 (first) to 9: --priority ${old}=${priority}`,
  }
  const losses = nearest === level || priorities.has(old) ? [] : [loss]
  return { priority, note: `priority ${old} becomes ${priority}`, losses }
}

async function prepareInput(
  kind: JobKind,
  { payload, ownPayload }: OldWork,
  context: NewJobContext,
): Promise<{ readonly prepared: NewJob; readonly inputNote: string | false }> {
  try {
    return { prepared: await prepare(kind, payload, context), inputNote: false }
  } catch (error) {
    if (ownPayload === undefined) throw error
    return { prepared: await prepare(kind, ownPayload.text, context), inputNote: ownPayload.note }
  }
}

// The other queues store null or an empty object for a job without input.
async function prepare(kind: JobKind, payload: string, context: NewJobContext): Promise<NewJob> {
  try {
    return await prepareJob(kind, new JsonText(payload), context)
  } catch (error) {
    const isEmpty = definitionOf(kind).input === null && /^\s*\{\s*\}\s*$/.test(payload)
    if (payload !== 'null' && !isEmpty) throw error
    return prepareJob(kind, undefined, context)
  }
}

// The kind's own key wins, because later calls of `enqueue` look for that one.
function withKey(job: NewJob, kind: JobKind, oldKey: string | undefined): NewJob {
  if (job.keyed !== null || oldKey === undefined) return job
  const key = checkKey('key', oldKey)
  return { ...job, keyed: { key, mode: PENDING, definition: definitionOf(kind), parsed: null } }
}

/**
 * The id of a moved job: a ULID of the time at which the old job was created, and a hash of its
 * identity. So a job that comes back with a restored backup is not enqueued again.
 *
 * Jobs that are due at the same time start in the order of their ids. If the old queue numbers its
 * jobs, that number therefore takes the first 30 bits of the hash.
 */
function movedId(schema: string, old: OldJob): string {
  const { from, id, createdAt, sequence } = old
  const hash = createHash('sha256').update(JSON.stringify([schema, from, id]))
  if (old.isIdAmbiguous === true) hash.update(JSON.stringify([old.jobName, old.payload]))
  const digits = Array.from(hash.digest().subarray(0, 16), (byte) => BASE32_DIGITS[byte % 32]).join(
    '',
  )
  const position =
    sequence === undefined ? '' : idPrefixAt(Number(BigInt(sequence) % 2n ** 30n)).slice(-6)
  return idPrefixAt(createdAt) + position + digits.slice(position.length)
}
