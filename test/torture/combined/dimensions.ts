/**
 * What the scenario combines. The first value of a dimension is its default, towards which a
 * failure is shrunk. docs/contributing/long-tests.md describes how to add a dimension.
 */
export const DIMENSIONS = {
  /** What happens to the first job. See `events.ts`. */
  event: [
    'none',
    'error',
    'always-error',
    '429',
    'long-429',
    'header-429',
    'unreadable-429',
    'outage',
    'long-outage',
    'pause',
    'timeout',
    'hang',
    'slow',
    'cancel',
    'sql-cancel',
    'retry',
    'bulk-retry',
    'retry-from',
    'restart',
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
  /** The item or step in which the event happens. */
  hit: ['last', 'first'],
  cancel: ['cooperative', 'forced'],
  /** How the first run of every job ends, before the event. */
  firstRun: ['none', 'error', '429', 'pause'],
  /** When further calls with the first job's key are made, relative to the event. */
  calls: ['before', 'after', 'both'],
  enqueue: ['direct', 'transaction'],
  /** The options of the client that enqueues. See `clients.ts`. */
  client: ['default', 'defers', 'never-defers', 'version-check'],
  /** How every job of the trial is created. See `origins.ts`. */
  origin: ['call', 'bulk', 'sql', 'declared', 'copy', 'follow-up'],
  /** A job that the schema rejects comes before all others, or follows the first on its key. See `invalid-input.ts`. */
  input: ['valid', 'invalid-ahead', 'invalid-behind'],
  /** A method of `run`, a call on the client or a keyed child refuses another job, which waits through the event. See `refusals.ts`. */
  refusal: ['none', 'run', 'client', 'child'],
  /** Whether the operator cancels the refused job, and undoes that. */
  undo: ['none', 'set'],
  /** How a deploy changes the kind after its first jobs were enqueued. See `old-release.ts`. */
  change: ['none', 'adds-queue', 'adds-limit', 'tightens-limit', 'adds-options'],
  handler: ['single', 'batch', 'outbox', 'claim'],
  onDead: ['continue', 'halt'],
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
    'keeping-rerun',
    'record',
  ],
  /** Only a workflow names `pending`. `live` includes `rerun`. */
  debounceScope: ['pending', 'live'],
  keepBackoff: ['none', 'set'],
  /** With `limit=tenant`, the calls of a key then come from several groups. */
  acrossGroups: ['none', 'set'],
  /** A number is a concurrency. A cap applies to one worker. The last two depend on the input. */
  limit: ['none', 'group', 'group-1', 'queue-1', 'queue-2', 'cap-1', 'rate', 'tenant', 'cost'],
  /** How the limit is declared, and what it counts. */
  quota: ['plain', 'rates', 'counts-jobs'],
  turns: ['none', 'priority', 'cost', 'both'],
  /** With `one-failure`, a job survives crashes, but no failure that is counted by mistake. */
  retry: ['failures', 'crashes', 'one-failure', 'at-most-once'],
  carry: ['none', 'position', 'checkpoint'],
  /** `per-item` has random inputs, and starts after the wait, if there is one. */
  followUps: ['none', 'per-item', 'per-attempt'],
  /** `counted` and `thrown`: `run.callMany` with and without `settled`. The last three use `run.gather`. See `gather.ts`. */
  workflow: [
    'none',
    'steps',
    'sleep',
    'child',
    'caught-child',
    'counted-children',
    'thrown-children',
    'signals',
    'gathered-children',
    'settled-children',
    'caught-children',
  ],
  /**
   * `checked`: a patch, result schemas, and calls that fail on a mismatch. `renamed`: in every second run.
   * In the last two, a patch replaces one at-most-once step with another. The code gets that patch
   * at the event, or lacks it in the run after the event. See `patches.ts`.
   */
  steps: ['plain', 'checked', 'renamed', 'at-most-once', 'adds-patch', 'lacks-patch'],
  /** `own`: steps use the `emit` of their context, outside their async context. */
  output: ['none', 'set', 'own'],
  /** Whether a call in the parent's queue passes the parent's group, no `group`, or `group: null`. */
  childGroup: ['passed', 'inherited', 'null'],
  /** All children of the trial would have the same dedup key, so their calls pass `dedup: null`. */
  childKey: ['none', 'set'],
  /** Whether a workflow returns after an empty `receive`, while signals race with it. See `signals.ts`. */
  ending: ['return', 'receive'],
  transaction: ['none', 'worker', 'library'],
  hook: ['none', 'set'],
  /** Set on the kind, or passed to `handle`. */
  timeout: ['none', 'set', 'handler'],
  /** Held during the event and around the transaction, or acquired after the event and inside it. */
  lock: ['none', 'outer', 'inner'],
  connections: ['unlimited', '4'],
  /** The worker's option. */
  abort: ['at-stop', 'after-grace'],
  /** Whether workers listen through a second URL. */
  listenUrl: ['none', 'set'],
  /** See `side-work.ts`. */
  beside: [
    'none',
    'schedule',
    'ending-schedules',
    'stream',
    'many-keys',
    'racing-claims',
    'backlog',
    'killed-producers',
    'serial-keys',
    'waiting-batch',
    'shared-slot',
    'overtaken-holder',
    'changing-members',
    'revised-approval',
    'mixed-messages',
    'nested-orders',
  ],
} as const

export type Dimension = keyof typeof DIMENSIONS
export type Combination = { readonly [D in Dimension]: (typeof DIMENSIONS)[D][number] }
type Values = { readonly [D in Dimension]?: readonly Combination[D][] }

const NONE = ['none'] as const
const DEFAULTS: Values = Object.fromEntries(
  Object.entries(DIMENSIONS).map(([name, [first]]) => [name, [first]]),
)

/** Enough to show that a job has the retry limits, timeout and hooks of its kind. */
const BASIC_EVENTS = ['none', 'always-error', 'timeout', 'cancel', 'retry', 'kill'] as const

function except<D extends Dimension>(name: D, ...values: readonly Combination[D][]): Values {
  const all: readonly string[] = DIMENSIONS[name]
  return { [name]: all.filter((value) => values.every((each) => each !== value)) }
}

/** Each value on the left is valid only with the values on the right. */
export const CONSTRAINTS: readonly (readonly [Values, Values])[] = [
  [{ handler: ['batch', 'outbox', 'claim'] }, { workflow: NONE, transaction: NONE }],
  [{ handler: ['outbox'] }, { dedup: NONE, carry: NONE, followUps: NONE, hook: NONE }],
  [
    { onDead: ['halt'] },
    { handler: ['outbox'], event: [...BASIC_EVENTS, 'sql-cancel', 'bulk-retry'] },
  ],
  [{ handler: ['claim'] }, { carry: ['none', 'position'], followUps: NONE, timeout: NONE }],
  [{ event: ['pause'], firstRun: ['pause'] }, { handler: ['single', 'batch', 'claim'] }],
  [
    { event: ['cancel', 'sql-cancel', 'worker-pause', 'deploy', 'abandon'], limit: ['cap-1'] },
    { handler: ['single', 'batch', 'outbox'] },
  ],
  [{ event: ['timeout', 'hang'] }, { timeout: ['set', 'handler'] }],
  [{ cancel: ['forced'] }, { event: ['cancel'] }],
  // On a slow machine, the waits would use up the timeout before the event.
  [{ workflow: ['signals'] }, except('event', 'timeout', 'hang')],
  [{ timeout: ['handler'] }, { handler: ['single', 'batch'] }],
  [{ event: ['ended-session'] }, { transaction: ['worker'], hit: ['last'] }],
  [{ event: ['restart'] }, { handler: ['single'] }],
  [{ event: ['retry-from'] }, except('workflow', 'none')],
  // To these values, such a job looks like one after a pause or a plain retry.
  [
    { event: ['restart', 'retry-from'] },
    {
      ...except('dedup', 'keep', 'keeping-rerun', 'independent', 'throttle', 'record'),
      ...except('limit', 'group', 'cap-1'),
    },
  ],
  // Each further setting of a process needs another wave.
  [{ abort: ['after-grace'] }, { event: ['deploy', 'abandon'], connections: ['unlimited'] }],
  // Without a limit of crashes, a job that shares its process survives ten more kills.
  [{ event: ['always-kill'] }, { retry: ['crashes', 'at-most-once'] }],
  [{ firstRun: ['error'] }, { retry: ['failures', 'crashes'] }],
  // A wait after a follow-up is refused.
  [{ followUps: ['per-attempt'] }, { workflow: ['none', 'steps'] }],
  [except('output', 'none'), { handler: ['single', 'batch'] }],
  [{ ending: ['receive'] }, { ...except('workflow', 'none'), followUps: NONE }],
  [{ childKey: ['set'] }, except('workflow', 'none', 'steps', 'sleep', 'signals')],
  [{ output: ['own'] }, except('workflow', 'none')],
  [except('steps', 'plain'), except('workflow', 'none')],
  [
    { steps: ['at-most-once', 'adds-patch', 'lacks-patch'] },
    {
      transaction: NONE,
      event: [
        'none',
        '429',
        'outage',
        'long-outage',
        'timeout',
        'cancel',
        'deploy',
        'abandon',
        'kill',
        'freeze',
        'disconnect',
      ],
    },
  ],
  // A circuit breaker needs a worker. A patch would send the request again, in another step.
  [
    { event: ['outage', 'long-outage'] },
    { ...except('handler', 'claim'), ...except('steps', 'adds-patch', 'lacks-patch') },
  ],
  [{ quota: ['rates'] }, { limit: ['rate', 'cost'] }],
  [{ quota: ['counts-jobs'] }, { limit: ['group-1', 'queue-1', 'queue-2', 'tenant', 'rate'] }],
  [
    except('childGroup', 'passed'),
    {
      quota: ['counts-jobs'],
      limit: ['group-1'],
      workflow: ['child', 'gathered-children'],
      change: NONE,
      event: BASIC_EVENTS,
    },
  ],
  // Only workers fire schedules.
  [{ beside: ['schedule', 'ending-schedules'] }, { handler: ['single', 'batch', 'outbox'] }],
  [{ handler: ['outbox'] }, { origin: ['call', 'sql'] }],
  // Only the application's code can call a merge function.
  [{ dedup: ['merge', 'merging-rerun'] }, { origin: ['call', 'bulk'] }],
  [{ keepBackoff: ['set'] }, { dedup: ['replace', 'merge', 'live', 'rerun', 'merging-rerun'] }],
  [{ debounceScope: ['live'] }, { dedup: ['debounce'] }],
  [{ acrossGroups: ['set'] }, except('dedup', 'none')],
  [{ origin: ['copy', 'follow-up'] }, { enqueue: ['direct'], event: BASIC_EVENTS }],
  // A copy keeps its key, but never merges. A follow-up does not report what it merged with.
  [{ origin: ['copy'] }, { dedup: ['none', 'replace', 'rerun', 'record'] }],
  [{ origin: ['follow-up'] }, { dedup: NONE }],
  // These start workers, which would recover the leases that claims must recover.
  [{ handler: ['claim'] }, { change: NONE, ...except('origin', 'follow-up') }],
  [{ change: ['adds-limit', 'tightens-limit'] }, except('limit', 'none', 'group', 'cap-1')],
  // A replacement would move the job out of the group whose hold the operator ends.
  [{ limit: ['tenant'] }, except('event', 'long-429', 'header-429', 'unreadable-429')],
  // Under `counts-jobs`, a refused job keeps its slot, and so stops others.
  [
    except('refusal', 'none'),
    {
      event: ['none', 'error', 'deploy', 'kill'],
      ...except('handler', 'claim'),
      ...except('quota', 'counts-jobs'),
      input: ['valid'],
      change: NONE,
      beside: NONE,
    },
  ],
  [{ refusal: ['run'] }, { handler: ['single', 'batch'] }],
  [{ refusal: ['child'] }, { childKey: ['set'] }],
  [{ undo: ['set'] }, except('refusal', 'none')],
  // These are slow, so they meet only the features that they depend on.
  [
    { event: ['deadlock'] },
    { ...DEFAULTS, event: ['deadlock'], transaction: ['worker'], connections: ['4'] },
  ],
  [
    { event: ['long-outage'] },
    {
      ...DEFAULTS,
      event: ['long-outage'],
      handler: DIMENSIONS.handler,
      limit: ['none', 'group', 'group-1'],
      retry: ['failures', 'at-most-once'],
      workflow: ['none', 'steps'],
      steps: ['plain', 'at-most-once'],
    },
  ],
  [{ listenUrl: ['set'] }, { event: ['none', '429', 'timeout', 'cancel', 'sql-cancel', 'retry'] }],
  [{ limit: ['cost'] }, { event: BASIC_EVENTS }],
  [{ beside: ['racing-claims'] }, { ...DEFAULTS, beside: ['racing-claims'] }],
  [
    { beside: ['killed-producers'] },
    {
      ...DEFAULTS,
      beside: ['killed-producers'],
      client: DIMENSIONS.client,
      listenUrl: DIMENSIONS.listenUrl,
    },
  ],
  [{ beside: ['revised-approval'] }, { ...DEFAULTS, beside: ['revised-approval'] }],
  [{ beside: ['changing-members'] }, { ...DEFAULTS, beside: ['changing-members'] }],
  [
    { beside: ['waiting-batch', 'shared-slot', 'overtaken-holder'] },
    { ...DEFAULTS, beside: ['waiting-batch', 'shared-slot', 'overtaken-holder'] },
  ],
  [{ beside: ['serial-keys'] }, { ...DEFAULTS, beside: ['serial-keys'] }],
  [{ beside: ['mixed-messages'] }, { ...DEFAULTS, beside: ['mixed-messages'] }],
  [{ beside: ['nested-orders'] }, { ...DEFAULTS, beside: ['nested-orders'] }],
  [{ beside: ['many-keys'] }, { ...DEFAULTS, beside: ['many-keys'], dedup: ['live', 'record'] }],
  [
    { beside: ['backlog'] },
    { ...DEFAULTS, beside: ['backlog'], retry: ['failures', 'at-most-once'] },
  ],
]

/** The code paths by which a handler is called and ends. Each must keep a promise by itself. */
const ANY_HANDLER = 'handler=single|batch|outbox,workflow=none|steps,transaction=none|worker'

/** The first job needs each of these options. */
const ALL_OPTIONS = 'event=timeout,timeout=set,retry=at-most-once,hook=set,limit=group-1'

/**
 * Promises that take more than two features to break. Every run includes these, with each valid
 * choice of the alternatives.
 */
export const PINNED: readonly string[] = [
  `event=error,firstRun=error,carry=position,followUps=per-item,${ANY_HANDLER}`,
  'event=error,firstRun=error,carry=position,followUps=per-attempt',
  'event=error|timeout,timeout=set,firstRun=pause,calls=after,dedup=merge,carry=position,followUps=per-attempt',
  'event=error,firstRun=pause,carry=checkpoint,followUps=per-item',
  'hit=first,workflow=sleep,steps=lacks-patch',
  'event=429,carry=position,followUps=per-item,workflow=steps|sleep',
  'event=kill|deploy,carry=checkpoint,followUps=per-item',
  'event=pause,firstRun=pause,followUps=per-item,workflow=none|steps',
  'event=error|429|pause|deploy|kill|retry|bulk-retry,dedup=replace|debounce|rerun|merging-rerun,hook=set',
  'event=retry,dedup=live,calls=after',
  'event=error,calls=after,keepBackoff=set,dedup=replace|merge,origin=call|sql',
  'event=error,calls=after,dedup=keeping-rerun,carry=position,origin=call|sql',
  `event=timeout,timeout=set,limit=group-1,lock=inner,${ANY_HANDLER}`,
  'event=timeout|hang,timeout=set,limit=queue-1',
  'event=timeout|hang,timeout=set,dedup=replace|live|rerun',
  'event=kill,calls=before,dedup=replace|keep|merge|debounce',
  'event=timeout|hang,timeout=set,handler=outbox',
  'event=timeout,timeout=set,lock=outer|inner',
  'event=freeze|abandon,lock=inner,handler=single|batch',
  'event=freeze|kill,transaction=worker|library',
  'event=slow|ended-session,transaction=worker,timeout=set,connections=4,workflow=none|steps',
  'event=kill,handler=outbox,onDead=halt,retry=at-most-once,origin=sql',
  'event=error|kill,handler=outbox,enqueue=transaction',
  'event=always-error|always-kill,handler=batch,retry=crashes',
  'event=kill,handler=batch,retry=at-most-once',
  `${ALL_OPTIONS},origin=bulk|sql|declared|copy|follow-up`,
  `${ALL_OPTIONS},origin=sql,change=adds-queue|adds-limit|tightens-limit|adds-options`,
  'client=defers,enqueue=transaction,origin=call|bulk|sql,handler=single|outbox,dedup=none|rerun',
  'change=adds-queue,limit=queue-1,workflow=child',
  'output=set,event=error|kill,workflow=none|child,carry=none|position',
  'output=set,event=429,firstRun=pause,calls=after,dedup=live|merge,carry=position',
  'steps=checked,workflow=child,change=adds-options',
  'event=kill,hit=first,workflow=steps,steps=adds-patch',
  'quota=counts-jobs,limit=group-1|queue-1,workflow=sleep|child,event=error',
  'dedup=merging-rerun,limit=tenant|cost,origin=call|bulk,acrossGroups=set',
  'event=error,dedup=replace|rerun,limit=tenant,origin=call|sql,acrossGroups=none|set',
  'dedup=debounce,debounceScope=live,workflow=sleep,hit=first,origin=call|sql',
  'workflow=steps,ending=receive,dedup=live',
  'event=error|kill,hit=first,calls=after,dedup=live,workflow=steps',
  'refusal=run,dedup=debounce,origin=call|sql',
  'refusal=client,handler=batch,retry=failures|one-failure',
  'refusal=client,handler=outbox,undo=set,event=deploy',
]
