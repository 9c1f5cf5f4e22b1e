import { instantText } from '../../core/time/instant-text.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { storedText } from '../../core/stored-queue.ts'

/**
 * A notification on the channel of a namespace. Notifications may get lost, so they only say that
 * it is worth checking the tables, and polling finds what was missed. `resync` is created by the
 * notifier and never sent: notifications may have been missed, so check everything.
 */
export type WakeHint = SentHint | { readonly type: 'resync' }

/** The hints that are sent. */
export type SentHint =
  | DueHint
  | SlotHint
  | HoldHint
  | CancelHint
  | WorkerHint
  | JobHint
  | OutputHint
  | QueuesHint
  | SchedulesHint
  | RerunHint
  | OutboxHint
  | RelayHint
  | WorkflowHint
  | EventsHint
  | LockHint
  | StreamHint
  | SequencedHint

/** A job of this queue is due at this time (milliseconds since the Unix epoch), past or future. */
export interface DueHint {
  readonly type: 'due'
  readonly queue: StoredQueue
  readonly dueAt: number
}

/** A run of this queue or group has ended while it was at its concurrency limit. Other workers may take the slot. */
export interface SlotHint {
  readonly type: 'slot'
  readonly queue: StoredQueue
}

/** This queue or group is on hold. Workers return the jobs that they have prefetched from it. */
interface HoldHint {
  readonly type: 'hold'
  readonly queue: StoredQueue
}

/** A run of this worker should be cancelled, or the worker has lost a run. */
export interface CancelHint {
  readonly type: 'cancel'
  readonly worker: string
}

/** This worker cannot take the jobs that other workers leave to it: temporarily or permanently. */
export interface WorkerHint {
  readonly type: 'busy' | 'stopping'
  readonly worker: string
}

/** `wait`: a client waits for the end of this job. `ended`: a run of such a job was settled. */
export interface JobHint {
  readonly type: 'wait' | 'ended'
  readonly id: string
}

/** These jobs have new chunks or progress. */
interface OutputHint {
  readonly type: 'output'
  readonly ids: readonly string[]
}

/** The settings of a queue changed. Read all of them again. */
export interface QueuesHint {
  readonly type: 'queues'
}

/** A client has renewed the relay lease, so transactions may defer their hints. */
export interface RelayHint {
  readonly type: 'relay'
}

/** Schedules changed. Check when the next one is due. */
export interface SchedulesHint {
  readonly type: 'schedules'
}

/** Events of jobs in another process, in the format of `jobs/events/event-text.ts`. */
export interface EventsHint {
  readonly type: 'events'
  readonly text: string
}

/**
 * `lock`: the holder released this lock. `unlock`: another client released it, and the holder does
 * not know yet.
 */
export interface LockHint {
  readonly type: 'lock' | 'unlock'
  readonly name: string
}

/** A new job waits for a running job with the same key. Check each second until it is due. */
export interface RerunHint {
  readonly type: 'rerun'
}

/**
 * A message with a key arrived, or the previous message of a key is done. Check which message is
 * next.
 */
export interface OutboxHint {
  readonly type: 'outbox'
}

/**
 * `stream`: an event was published in it. `consumer`: the name of one of its consumers became free.
 */
export interface StreamHint {
  readonly type: 'stream' | 'consumer'
  readonly stream: string
}

/** `signals`: a job has a new signal. `children`: a workflow has started jobs, so scan for their ends. */
export interface WorkflowHint {
  readonly type: 'signals' | 'children'
}

/** Events of this stream got their offsets, up to `head`. */
export interface SequencedHint {
  readonly type: 'sequenced'
  readonly stream: string
  readonly head: number
}

/**
 * Parses a payload: `due <milliseconds since the epoch> <queue>`, `slot <queue>`, `cancel <worker>`,
 * `hold <queue>`, `busy <worker>`, `stopping <worker>`, `wait <id>`,
 * `ended <id>`, `output <ids>`, `events <list>`, `lock <name>`, `unlock <name>`, `stream <name>`, `consumer
 * <stream>`, `sequenced <head> <stream>`, `queues`, `schedules`, `rerun`, `outbox`, `relay`, `signals` or
 * `children`. The last part is the rest of the payload, so it may contain spaces. Returns undefined
 * for anything else: newer releases may send more.
 */
export function parseHint(payload: string): SentHint | undefined {
  if (isBare(payload)) return { type: payload }
  const [, dueAt, queue] = DUE.exec(payload) ?? []
  if (dueAt !== undefined && queue !== undefined) {
    return { type: 'due', queue, dueAt: Number(dueAt) }
  }
  const [, head, stream] = SEQUENCED.exec(payload) ?? []
  if (head !== undefined && stream !== undefined) {
    return { type: 'sequenced', stream, head: Number(head) }
  }
  const [, type, rest = ''] = NAMED.exec(payload) ?? []
  switch (type) {
    case 'slot':
    case 'hold':
      return { type, queue: rest }
    case 'cancel':
    case 'busy':
    case 'stopping':
      return { type, worker: rest }
    case 'wait':
    case 'ended':
      return { type, id: rest }
    case 'output':
      return { type, ids: rest.split(' ') }
    case 'events':
      return { type, text: rest }
    case 'lock':
    case 'unlock':
      return { type, name: rest }
    case 'stream':
    case 'consumer':
      return { type, stream: rest }
    default:
      return undefined
  }
}

type BareHint = QueuesHint | SchedulesHint | RerunHint | OutboxHint | RelayHint | WorkflowHint

function isBare(payload: string): payload is BareHint['type'] {
  return BARE.has(payload)
}

const BARE: ReadonlySet<string> = new Set([
  'queues',
  'schedules',
  'rerun',
  'outbox',
  'relay',
  'signals',
  'children',
])

/** The payload that announces a job of this queue. */
export function dueHint(queue: StoredQueue, dueAt: number): string {
  return `due ${dueAt} ${storedText(queue)}`
}

/** Jobs due until this time are announced. `-infinity` if notifications are switched off. */
export function hintUntil(wake: 'listen' | 'poll', now: number): string {
  return wake === 'poll' ? '-infinity' : instantText(now + HINT_HORIZON_MS)
}

/** Maintenance notifies even with `wake: 'poll'`: it makes the jobs of other clients due, whose workers may poll seldom. */
export function createMaintenanceHintUntil(clock: { now(): number }): () => string {
  return () => hintUntil('listen', clock.now())
}

// Jobs that are due later are found by polling in time.
const HINT_HORIZON_MS = 30_000

// SQL may send fractions of a millisecond.
const DUE = /^due (-?\d{1,15}(?:\.\d+)?) (.+)$/s
const NAMED =
  /^(slot|hold|cancel|busy|stopping|wait|ended|output|events|lock|unlock|stream|consumer) (.+)$/s
const SEQUENCED = /^sequenced (\d{1,15}) (.+)$/s
