/**
 * What the scenario combines. The first value of a dimension is its default, towards which a
 * failure is shrunk. docs/contributing/long-tests.md describes how to add a dimension.
 */
export const DIMENSIONS = {
  /** What happens to the first job, in its last item. See `events.ts`. */
  event: [
    'none',
    'error',
    'always-error',
    '429',
    'long-429',
    'unreadable-429',
    'pause',
    'timeout',
    'hang',
    'slow',
    'cancel',
    'retry',
    'bulk-retry',
    'ended-session',
    'deadlock',
    'worker-pause',
    'deploy',
    'abandon',
    'kill',
    'always-kill',
    'freeze',
    'disconnect',
  ],
  /** How the first run of every job ends, before the event. */
  firstRun: ['none', 'error', '429', 'pause'],
  /** When further calls with the first job's key are made, relative to the event. */
  calls: ['before', 'after', 'both'],
  enqueue: ['direct', 'transaction'],
  handler: ['single', 'batch', 'outbox', 'claim'],
  dedup: [
    'none',
    'replace',
    'keep',
    'merge',
    'independent',
    'debounce',
    'throttle',
    'live',
    'rerun',
    'merging-rerun',
    'record',
  ],
  /** A number is a concurrency. A cap applies to one worker. */
  limit: ['none', 'group', 'group-1', 'queue-1', 'queue-2', 'cap-1', 'rate'],
  retry: ['failures', 'crashes', 'at-most-once'],
  carry: ['none', 'position', 'checkpoint'],
  followUps: ['none', 'per-item', 'per-attempt', 'named'],
  workflow: ['none', 'steps', 'sleep', 'child', 'caught-child', 'counted-children'],
  transaction: ['none', 'worker', 'library'],
  hook: ['none', 'set'],
  timeout: ['none', 'set'],
  /** Held during the event and around the transaction, or acquired after the event and inside it. */
  lock: ['none', 'outer', 'inner'],
  connections: ['unlimited', '4'],
  /** See `side-work.ts`. */
  beside: ['none', 'schedule', 'stream', 'many-keys', 'racing-claims', 'backlog'],
} as const

export type Dimension = keyof typeof DIMENSIONS
export type Combination = { readonly [D in Dimension]: (typeof DIMENSIONS)[D][number] }
type Values = { readonly [D in Dimension]?: readonly Combination[D][] }

const NONE = ['none'] as const
const DEFAULTS: Values = Object.fromEntries(
  Object.entries(DIMENSIONS).map(([name, [first]]) => [name, [first]]),
)

/** Each value on the left is valid only with the values on the right. */
export const CONSTRAINTS: readonly (readonly [Values, Values])[] = [
  [{ handler: ['batch', 'outbox', 'claim'] }, { workflow: NONE, transaction: NONE }],
  [{ handler: ['outbox'] }, { dedup: NONE, carry: NONE, followUps: NONE, hook: NONE }],
  [{ handler: ['claim'] }, { carry: ['none', 'position'], followUps: NONE, timeout: NONE }],
  [{ event: ['pause'], firstRun: ['pause'] }, { handler: ['single', 'batch', 'claim'] }],
  [
    { event: ['cancel', 'worker-pause', 'deploy', 'abandon'], limit: ['cap-1'] },
    { handler: ['single', 'batch', 'outbox'] },
  ],
  [{ event: ['timeout', 'hang'] }, { timeout: ['set'] }],
  [{ event: ['ended-session'] }, { transaction: ['worker'] }],
  // Without a limit of crashes, a job that shares its process survives ten more kills.
  [{ event: ['always-kill'] }, { retry: ['crashes', 'at-most-once'] }],
  [{ firstRun: ['error'] }, { retry: ['failures', 'crashes'] }],
  // Only workers fire schedules.
  [{ beside: ['schedule'] }, { handler: ['single', 'batch', 'outbox'] }],
  // These are slow, so they meet only the features that they depend on.
  [
    { event: ['deadlock'] },
    { ...DEFAULTS, event: ['deadlock'], transaction: ['worker'], connections: ['4'] },
  ],
  [{ beside: ['racing-claims'] }, { ...DEFAULTS, beside: ['racing-claims'] }],
  [{ beside: ['many-keys'] }, { ...DEFAULTS, beside: ['many-keys'], dedup: ['live', 'record'] }],
  [
    { beside: ['backlog'] },
    { ...DEFAULTS, beside: ['backlog'], retry: ['failures', 'at-most-once'] },
  ],
]

/** Promises that take more than two features to break. Every run includes these combinations. */
export const PINNED: readonly string[] = [
  'event=error,carry=position,followUps=per-item,transaction=worker',
  'event=error,carry=position,followUps=per-attempt,firstRun=error',
  'event=429,carry=position,followUps=per-item,workflow=sleep',
  'event=kill,carry=checkpoint,followUps=per-item',
  'event=deploy,carry=checkpoint,followUps=per-item',
  'event=pause,firstRun=pause,followUps=per-item',
  'event=pause,firstRun=pause,followUps=per-item,workflow=steps',
  ...['error', '429', 'pause', 'deploy', 'kill', 'retry'].flatMap((event) =>
    ['replace', 'debounce', 'rerun', 'merging-rerun'].map(
      (dedup) => `event=${event},dedup=${dedup},hook=set`,
    ),
  ),
  'event=retry,dedup=live,calls=after',
  ...['limit=group-1', 'limit=queue-1', 'dedup=live', 'dedup=rerun', 'handler=outbox'].flatMap(
    (feature) => ['timeout', 'hang'].map((event) => `event=${event},timeout=set,${feature}`),
  ),
  'event=timeout,timeout=set,lock=inner',
  'event=timeout,timeout=set,lock=outer',
  'event=freeze,lock=inner',
  'event=abandon,lock=inner',
  'event=freeze,transaction=worker',
  'event=freeze,transaction=library',
  'event=kill,transaction=worker',
  'event=kill,transaction=library',
  'event=slow,transaction=worker,timeout=set,connections=4',
  'event=ended-session,transaction=worker,connections=4',
  'event=error,handler=outbox,enqueue=transaction',
  'event=kill,handler=outbox',
  'event=always-error,handler=batch',
  'event=always-kill,handler=batch,retry=crashes',
  'event=kill,handler=batch,retry=at-most-once',
]
