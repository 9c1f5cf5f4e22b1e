// The stored format, which earlier releases read, so it is not imported from the source.

/** The fields of a job without `retry.failures` and `retry.backoff`. */
export const DEFAULT_RETRY = { failures: 50, backoff: { capMs: 600_000 } } as const

/** The stored options of a job that has no others. */
export const PLAIN_TEXT: string = JSON.stringify(DEFAULT_RETRY)
