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
    'header-429',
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

/** The code paths by which a handler is called and ends. Each must keep a promise by itself. */
const ANY_HANDLER = 'handler=single|batch|outbox,workflow=none|steps,transaction=none|worker'

/**
 * Promises that take more than two features to break. Every run includes these, with each valid
 * choice of the alternatives.
 */
export const PINNED: readonly string[] = [
  `event=error,firstRun=error,carry=position,followUps=per-item,${ANY_HANDLER}`,
  'event=error,firstRun=error,carry=position,followUps=per-attempt',
  'event=error|timeout,timeout=set,firstRun=pause,calls=after,dedup=merge,carry=position,followUps=per-attempt',
  'event=429,carry=position,followUps=per-item,workflow=sleep',
  'event=kill|deploy,carry=checkpoint,followUps=per-item',
  'event=pause,firstRun=pause,followUps=per-item,workflow=none|steps',
  'event=error|429|pause|deploy|kill|retry|bulk-retry,dedup=replace|debounce|rerun|merging-rerun,hook=set',
  'event=retry,dedup=live,calls=after',
  `event=timeout,timeout=set,limit=group-1,lock=inner,${ANY_HANDLER}`,
  'event=timeout|hang,timeout=set,limit=queue-1',
  'event=timeout|hang,timeout=set,dedup=live|rerun',
  'event=timeout|hang,timeout=set,handler=outbox',
  'event=timeout,timeout=set,lock=outer|inner',
  'event=freeze|abandon,lock=inner,handler=single|batch',
  'event=freeze|kill,transaction=worker|library',
  'event=slow|ended-session,transaction=worker,timeout=set,connections=4,workflow=none|steps',
  'event=error|kill,handler=outbox,enqueue=transaction',
  'event=always-error|always-kill,handler=batch,retry=crashes',
  'event=kill,handler=batch,retry=at-most-once',
]
