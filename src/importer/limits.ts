import { checkStoredQueue } from '../core/names.ts'
import { groupOf, queueOf } from '../core/stored-queue.ts'
import type { StoredQueue } from '../core/stored-queue.ts'
import { InvalidNameError } from '../errors.ts'
import { definitionOf } from '../jobs/define/definition.ts'
import type { StoredLimits } from '../jobs/define/limits.ts'
import type { Kinds } from './kinds.ts'
import type { OldQueueLimits, OldWork } from './source.ts'

// The importer sets no limits, because the next deploy would not know them. It checks that the module declares what
// the old queue enforced, and gives each job its group.

/** A restriction that a job would lose. */
export interface Loss {
  /** As `--ignore` names it. */
  readonly feature: string
  readonly text: string
  /** How to keep it. */
  readonly hint?: string
}

/** Where a job goes, and what it loses there. */
export interface Placement {
  readonly queue: StoredQueue
  readonly losses: readonly Loss[]
  readonly notes: readonly string[]
}

export interface Destination {
  /** The queue of the job's kind, with the kind's own group. */
  readonly queue: StoredQueue
  readonly kinds: Kinds | undefined
  readonly isMessage: boolean
  readonly isSchedule: boolean
}

/** One kind may declare the limits for all kinds of its queue. */
export function declaredLimits(queue: string, kinds: Kinds | undefined): StoredLimits | undefined {
  for (const { kind } of kinds?.values() ?? []) {
    const { limits, settings } = definitionOf(kind)
    if (limits !== undefined && settings.queue === queue) return limits
  }
  return undefined
}

export function placeWork(old: OldWork, destination: Destination): Placement {
  const limits = declaredLimits(queueOf(destination.queue), destination.kinds) ?? {}
  const serial = placeSerial(old, destination, limits)
  const grouped = placeGrouped(old, { ...destination, queue: serial.queue }, limits)
  return {
    queue: grouped.queue,
    losses: [...serial.losses, ...grouped.losses, ...lostQueueLimits(old.queueLimits, limits)],
    notes: [...serial.notes, ...grouped.notes],
  }
}

function placeSerial(
  { serial }: OldWork,
  { queue, isMessage, isSchedule }: Destination,
  limits: StoredLimits,
): Placement {
  if (serial === undefined || isMessage) return { queue, losses: [], notes: [] }
  const loss = { feature: 'order', text: serial.text } as const
  if (serial.isOrdered) return lose(queue, loss)
  if (limits.groupConcurrency === 1) return joinGroup(queue, serial.key, loss)
  const outbox = isSchedule ? '' : ', or make it an outbox for a strict order'
  return lose(queue, { ...loss, hint: declareHint('perGroup: { concurrency: 1 }') + outbox })
}

function placeGrouped(
  { group, serial }: OldWork,
  { queue, isMessage }: Destination,
  { groupConcurrency, groupRate }: StoredLimits,
): Placement {
  if (group === undefined) return { queue, losses: [], notes: [] }
  if (serial !== undefined && !serial.isOrdered && !isMessage && groupConcurrency === 1) {
    if (group === serial.key) return { queue, losses: [], notes: [] }
    const text = 'has a group besides its key, and a job has only one group in Millrace'
    return lose(queue, { feature: 'limits', text, hint: 'An outbox can have a key and a group' })
  }
  const loss = { feature: 'limits', text: 'has a group' } as const
  return groupConcurrency === undefined && groupRate === undefined
    ? lose(queue, { ...loss, hint: declareHint('perGroup: { concurrency: <groupConcurrency> }') })
    : joinGroup(queue, group, loss)
}

// The kind's own group wins, because later calls of `enqueue` use that one. For the same reason a key that is too
// long is not shortened: new jobs of that key would get another group, and run beside the old ones.
function joinGroup(queue: StoredQueue, key: string, loss: Loss): Placement {
  const own = groupOf(queue)
  if (own !== undefined && own !== key)
    return { queue, losses: [], notes: ['gets the group of its kind, instead of its old key'] }
  try {
    const grouped = checkStoredQueue(queueOf(queue), key)
    return { queue: grouped, losses: [], notes: ['has its old key as its group'] }
  } catch (error) {
    if (!(error instanceof InvalidNameError)) throw error
    return lose(queue, { ...loss, hint: INVALID_GROUP })
  }
}

const INVALID_GROUP =
  'Its key cannot be a group, which has 1 to 200 bytes and no U+001F. Give its kind a function as group'

function lostQueueLimits(old: OldQueueLimits | undefined, limits: StoredLimits): readonly Loss[] {
  const missing = (['concurrency', 'rate'] as const).filter(
    (name) => old?.[name] !== undefined && limits[name] === undefined,
  )
  if (missing.length === 0) return []
  const names = missing.map((name) => (name === 'rate' ? 'a rate limit' : 'a global concurrency'))
  const options = missing.map((name) => `${name}: ${old?.[name]}`)
  const text = `the queue has ${names.join(' and ')}`
  return [{ feature: 'limits', text, hint: declareHint(options.join(', ')) }]
}

function declareHint(limits: string): string {
  return `In the module, give its kind a queue and limits: { ${limits} }`
}

function lose(queue: StoredQueue, loss: Loss): Placement {
  return { queue, losses: [loss], notes: [] }
}
