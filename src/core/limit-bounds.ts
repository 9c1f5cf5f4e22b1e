// The ranges of the limits of a queue.
export const MAX_CONCURRENCY = 10_000
export const MAX_COUNT = 1_000_000_000
export const MIN_PERIOD_MS = 100
export const MAX_PERIOD_MS = 86_400_000
