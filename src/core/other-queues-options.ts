// A bare number is a valid duration here, so a count or a number of seconds would be accepted as milliseconds.
const NOT_SECONDS = durationNote('seconds', '30s')
const DELAY_OR_AT = `A Date goes into at. ${NOT_SECONDS}`
const BY_AGE =
  "Retention is by age, not by count: pass a duration such as '7d' (a number means milliseconds), 0 in place of true, or 'forever' in place of false"
const PLUS_ONE = 'It counts the first attempt too: pass the number of retries plus 1'
const KEEP_FIRST = "merge: 'keep' in defineJob()"
const ONCE =
  "For one job per key while its record is kept, pass { key, scope: 'record' } and keep.completed"
const JOB_KEY_MODES = `'replace' is dedup: { key, due: 'new' }, 'preserve_run_at' is close to dedup: key, and 'unsafe_dedupe' to scope: 'live' with ${KEEP_FIRST}`

/**
 * The options of other job queues, and what they are called here. The error for an unknown option
 * suggests the right one. A guess by spelling would sometimes be wrong: `expireInSeconds` limits a
 * run elsewhere, while `expires` here means "never started by then".
 *
 * If there are several names, the first that is valid in that call is suggested. A note follows the
 * name if the same value would mean something else here.
 */
const OUR_NAMES: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    attempts: ['retry.failures', 'failures'],
    max_attempts: ['retry.failures', 'failures'],
    maxAttempts: ['retry.failures', 'failures'],
    maxRetries: noted(PLUS_ONE, 'retry.failures', 'failures'),
    retries: noted(PLUS_ONE, 'retry.failures', 'failures'),
    retryLimit: noted(PLUS_ONE, 'retry.failures', 'failures'),
    maxStalledCount: noted(
      'It counts the crash at which the job is dead: pass one more',
      'retry.crashes',
      'crashes',
    ),
    crashes: ['retry.crashes'],
    limit: ['failures'],
    backoff: ['retry.backoff'],
    retryBackoff: ['retry.backoff', 'backoff'],
    retryDelay: noted(`Its base is the delay. ${NOT_SECONDS}`, 'retry.backoff', 'backoff'),
    delay: ['base'],
    retryDelayMax: [
      ...noted(`Its cap is the limit. ${NOT_SECONDS}`, 'retry.backoff', 'backoff'),
      ...noted(NOT_SECONDS, 'cap'),
    ],
    max: ['cap', 'limit', 'rate.limit'],
    duration: ['per', 'rate.per'],
    period: noted(NOT_SECONDS, 'per', 'rate.per'),
    limiter: ['limits.rate', 'rate'],
    rateLimit: ['limits.rate', 'rate'],
    rate: ['limits.rate'],
    concurrency: ['limits.concurrency'],
    globalConcurrency: ['limits.concurrency', 'concurrency'],
    groupConcurrency: ['limits.perGroup.concurrency', 'perGroup.concurrency'],
    concurrencyKey: ['group'],
    groupId: ['group'],
    batchSize: ['size'],
    maxDelay: noted(NOT_SECONDS, 'cap'),
    runAfter: noted(DELAY_OR_AT, 'delay or at'),
    runAt: ['at'],
    run_at: ['at'],
    scheduledAt: ['at'],
    scheduled_at: ['at'],
    startAfter: noted(DELAY_OR_AT, 'delay or at'),
    expireIn: noted(NOT_SECONDS, 'timeout'),
    expireInHours: noted(durationNote('hours', '2h'), 'timeout'),
    expireInMinutes: noted(durationNote('minutes', '15m'), 'timeout'),
    expireInSeconds: noted(NOT_SECONDS, 'timeout'),
    ttl: noted(NOT_SECONDS, 'expires', 'throttle'),
    lockDuration: ['lease'],
    visibilityTimeout: noted(NOT_SECONDS, 'lease'),
    heartbeatSeconds: noted(NOT_SECONDS, 'lease'),
    deduplication: noted(
      `Pass { key, scope: 'live' }, and set ${KEEP_FIRST}. For a ttl, set dedup.throttle there instead`,
      'dedup',
    ),
    jobKey: noted("Pass { key, due: 'new' }, so that the new time replaces the old one", 'dedup'),
    singletonKey: noted(
      `For the policy short, pass the key and set ${KEEP_FIRST}; for exclusive, also pass scope: 'live'. For singleton, use group with limits.perGroup instead`,
      'dedup',
    ),
    singletonSeconds: noted(`Set it in defineJob(). ${NOT_SECONDS}`, 'dedup.throttle'),
    unique: noted(
      "Its scope says which jobs count: 'pending', 'live' (running ones too) or 'record' (all)",
      'dedup',
    ),
    jobKeyMode: noted(`The mode ${JOB_KEY_MODES}`, 'dedup'),
    jobId: [
      ...noted(
        `${ONCE}. If finished jobs were removed, pass scope: 'live' instead, and set ${KEEP_FIRST}`,
        'dedup',
      ),
      'id',
    ],
    idempotencyKey: noted(ONCE, 'dedup'),
    workflowID: noted(ONCE, 'dedup'),
    scope: ['dedup.scope'],
    queueName: noted(
      'For jobs that run one after another, use group with limits.perGroup instead',
      'queue',
    ),
    removeOnComplete: noted(BY_AGE, 'keep.completed', 'completed'),
    removeOnFail: noted(BY_AGE, 'keep.dead', 'dead'),
    failed: ['dead'],
    age: noted(NOT_SECONDS, 'completed, cancelled or dead'),
    count: noted(BY_AGE, 'completed, cancelled or dead'),
    deleteAfterSeconds: noted(
      `It has the fields completed, cancelled and dead. ${NOT_SECONDS}`,
      'keep',
    ),
    retentionSeconds: noted(NOT_SECONDS, 'expires'),
    data: ['input'],
    payload: ['input'],
    schema: ['input'],
    output: ['result'],
    returns: ['result'],
  }),
)

/** Our name for an option of another queue, with its note, if it is one of the `known` ones. */
export function findEquivalentOption(theirs: string, known: readonly string[]): string | undefined {
  return OUR_NAMES.get(theirs)?.find((ours) => known.includes(ours.replace(/\W.*$/, '')))
}

function noted(note: string, ...names: readonly string[]): readonly string[] {
  return names.map((name) => `${name}. ${note}`)
}

function durationNote(unit: string, example: string): string {
  return `Pass a duration such as '${example}': a number means milliseconds, not ${unit}`
}
