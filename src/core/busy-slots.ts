/**
 * The slots of a worker to show as busy. It may hold more jobs than it has slots, because it prefetches jobs and runs batches. A
 * client that calls `mill.claim` reports no concurrency.
 */
export function busySlotsOf({
  busy,
  concurrency,
}: {
  readonly busy: number
  readonly concurrency: number
}): number {
  return concurrency === 0 ? busy : Math.min(busy, concurrency)
}
