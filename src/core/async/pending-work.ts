/** Keeps track of unfinished promises, for code that must wait until all have ended. */
export interface PendingWork {
  /** Returns the same promise. */
  track<T>(work: Promise<T>): Promise<T>
  /** Resolves when everything tracked so far has ended or failed. */
  idle(): Promise<void>
}

export function createPendingWork(): PendingWork {
  const pending = new Set<Promise<unknown>>()
  return {
    track(work) {
      pending.add(work)
      void Promise.allSettled([work]).then(() => pending.delete(work))
      return work
    },
    async idle() {
      await Promise.allSettled(pending)
    },
  }
}
