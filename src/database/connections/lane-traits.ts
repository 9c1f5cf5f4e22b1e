/** How the lanes differ, by their purpose. */
export interface LaneTraits {
  /** A statement timeout in milliseconds, if it is shorter than the usual one. */
  readonly timeoutMs: number
  /** How long a statement waits for a lock, in milliseconds. Undefined: until its timeout. */
  readonly lockTimeoutMs: number | undefined
  readonly isPrepared: boolean
  /** Its statements never wait for a transaction of the application, so other lanes may use its connection. */
  readonly isLender: boolean
  /**
   * The caller's own code runs inside its transactions, and may use this client again. Sharing a connection
   * could make it wait for itself.
   */
  readonly runsCallerCode: boolean
  /** After its idle connection was closed, it uses another idle one before it connects again. */
  readonly borrowsWhenIdle: boolean
  /** The lane that runs its statements if the budget has no connection for it. Null: it needs no permit. */
  readonly host: string | null
}

/** The lane for batches of enqueues with different dedup keys. */
export const KEYED_BATCHES = 'enqueue keys'

export function traitsOf(purpose: string): LaneTraits {
  const runsCallerCode = /^(?:enqueue|publish) many apart\b/.test(purpose)
  return {
    // With the usual timeout, a renewal on a dead connection would be retried only after a short lease has ended.
    timeoutMs: purpose === 'renew' || purpose === 'consumers' ? 5_000 : Number.POSITIVE_INFINITY,
    lockTimeoutMs: lockTimeoutOf(purpose),
    isPrepared: PREPARED.has(purpose),
    isLender: ['enqueue', 'claim', 'settle', 'renew', 'maintenance'].includes(purpose),
    runsCallerCode,
    borrowsWhenIdle: ['enqueue', 'settle', 'turns'].includes(purpose),
    // The user of a lane that runs the caller's code already holds a permit for it.
    host: runsCallerCode ? null : hostOf(purpose),
  }
}

// Statements of these lanes may have to wait for a transaction of the application. They give up and try
// again, so that others get the connection in between. In a batch one locked key would delay all others.
function lockTimeoutOf(purpose: string): number | undefined {
  if (purpose === KEYED_BATCHES) return 100
  return /^(enqueue keyed|enqueue by id|enqueue many keyed|save offset)\b/.test(purpose)
    ? 1_000
    : undefined
}

// Only short statements share the connection of the renewals, so that a budget never costs a lease.
function hostOf(purpose: string): string | null {
  if (purpose === 'renew' || purpose === 'enqueue') return null
  return purpose === 'claim' || purpose === 'consumers' ? 'renew' : 'enqueue'
}

// The lanes that are busy all the time. The other lanes plan their statements each time. A prepared
// statement could keep a plan from when its table had one page, and such a plan may look up an id
// by reading a whole index that has grown since.
const PREPARED: ReadonlySet<string> = new Set([
  'enqueue',
  KEYED_BATCHES,
  'publish',
  'claim',
  'settle',
  'renew',
  'lock',
  'steps',
])
