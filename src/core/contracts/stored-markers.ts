// These phrases look like messages, but code and migrations find rows by them, including rows of earlier releases.
// Never reword one. Store a new fact in a column or a field instead of adding a phrase.

/** Starts the note of a pause for a rate limit. Nothing else distinguishes it from a suspension in the journal. */
export const RATE_LIMITED_NOTE = 'rate limited:'

/** The note of a run that is not a failure, because its worker could not read the job. */
export const NOT_CALLED = 'the handler was not called: this worker cannot read the job'

/** Starts the note of `jobs.applyOptions`. Such an entry does not change when the job is due. */
export const APPLIED_NOTE = 'options applied:'

/** Starts the note of a run that was lost because of a blocked event loop. */
export const STALL_NOTE = 'the event loop of its worker was blocked'

/** The `by` of the cancellations of `migrate label`. They fire no hook, and reach no child through its parent. */
export const BY_LABEL = 'millrace migrate label'

/** Starts the reason of a change of declared limits. Up to release 0.7.0, nothing else distinguishes it from an override. */
export const DECLARED_LIMITS = 'declared limits: '

/** Starts the reason of each pause of the dashboard's "Pause all queues", so that any process can resume just those. */
export const ALL_PAUSED = 'All queues were paused'

/**
 * Starts the last part of a worker's id in a member of a fleet. The id is in each lease, whereas the worker's row may be
 * written after its first claim, or deleted before its jobs are recovered.
 */
export const FLEET_WORKER = 'fleet-'

/** Captures the id of the child in the message of a `CallFailedError`. Earlier matches belong to the child's own error. */
export const FAILED_CHILD_PATTERN = '^.*See job ([0-9A-Z]+)[.] If the handler'
