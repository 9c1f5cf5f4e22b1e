/**
 * The options of other job queues, and what they are called here. The error for an unknown option
 * suggests the right one. A guess by spelling would sometimes be wrong: `expireInSeconds` limits a
 * run elsewhere, while `expires` here means "never started by then".
 *
 * If there are several names, the first that is valid in that call is suggested.
 */
const OUR_NAMES: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    attempts: ['retry.failures', 'failures'],
    max_attempts: ['retry.failures', 'failures'],
    maxAttempts: ['retry.failures', 'failures'],
    maxRetries: ['retry.failures', 'failures'],
    retries: ['retry.failures', 'failures'],
    retryLimit: ['retry.failures', 'failures'],
    maxStalledCount: ['retry.crashes', 'crashes'],
    crashes: ['retry.crashes'],
    limit: ['failures'],
    backoff: ['retry.backoff'],
    retryBackoff: ['retry.backoff', 'backoff'],
    retryDelay: ['retry.backoff', 'backoff'],
    delay: ['base'],
    retryDelayMax: ['retry.backoff', 'backoff', 'cap'],
    max: ['cap', 'limit', 'rate.limit'],
    duration: ['per', 'rate.per'],
    period: ['per', 'rate.per'],
    limiter: ['limits.rate', 'rate'],
    rateLimit: ['limits.rate', 'rate'],
    rate: ['limits.rate'],
    concurrency: ['limits.concurrency'],
    globalConcurrency: ['limits.concurrency', 'concurrency'],
    groupConcurrency: ['limits.perGroup.concurrency', 'perGroup.concurrency'],
    concurrencyKey: ['group'],
    groupId: ['group'],
    batchSize: ['size'],
    maxDelay: ['cap'],
    runAfter: ['delay or at'],
    runAt: ['at'],
    run_at: ['at'],
    scheduledAt: ['at'],
    scheduled_at: ['at'],
    startAfter: ['delay or at'],
    expireIn: ['timeout'],
    expireInHours: ['timeout'],
    expireInMinutes: ['timeout'],
    expireInSeconds: ['timeout'],
    ttl: ['expires'],
    lockDuration: ['lease'],
    visibilityTimeout: ['lease'],
    heartbeatSeconds: ['lease'],
    deduplication: ['dedup'],
    jobKey: ['dedup'],
    singletonKey: ['dedup'],
    unique: ['dedup'],
    jobKeyMode: ['merge'],
    jobId: ['dedup', 'id'],
    queueName: ['queue'],
    removeOnComplete: ['keep.completed', 'completed'],
    removeOnFail: ['keep.dead', 'dead'],
    failed: ['dead'],
    deleteAfterSeconds: ['keep'],
    retentionSeconds: ['expires'],
    data: ['input'],
    payload: ['input'],
    schema: ['input'],
    output: ['result'],
    returns: ['result'],
  }),
)

/** Our name for an option of another queue, if it is one of the `known` ones. */
export function findEquivalentOption(theirs: string, known: readonly string[]): string | undefined {
  return OUR_NAMES.get(theirs)?.find((ours) => known.includes(ours.replace(/\W.*$/, '')))
}
