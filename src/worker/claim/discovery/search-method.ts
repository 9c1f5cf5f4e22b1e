/**
 * Chooses how a polling worker searches its queues and groups. Both statements find the same jobs. `seek_queues` costs an
 * index probe for each group with a pending job. `sweep_queues` costs a comparison for each delayed job, which is far less
 * unless the groups are large. Statistics cannot tell which case applies, so the worker measures both.
 */
export interface SearchMethod {
  readonly isSweep: boolean
  /** Takes the cost of a search by the current method. Returns that of the cheaper method, or 0 if one is untried. */
  record(serverMs: number, statements: number): number
  /** A sweep of a huge index may time out, so the next search seeks. */
  recordFailure(elapsedMs: number): void
}

/** After a longer search, a polling worker pauses for more than a second (`rescans.ts`). */
export const MAX_UNDELAYED_MS = 50
// The backlog changes, so the other method is tried again when slow searches have cost this many times as much as it did.
const RETRY_FACTOR = 10

export function createSearchMethod(): SearchMethod {
  let isSweep = false
  let otherMs = 0
  let spentMs = 0

  function change(lastMs: number): void {
    isSweep = !isSweep
    otherMs = lastMs
    spentMs = 0
  }

  return {
    get isSweep() {
      return isSweep
    },
    record(serverMs, statements) {
      // With so few groups, they are not the reason for a slow search.
      if (!isSweep && statements <= 1) return serverMs
      const bestMs = Math.min(serverMs, otherMs)
      if (serverMs > MAX_UNDELAYED_MS) spentMs += serverMs
      if (serverMs > otherMs || spentMs > RETRY_FACTOR * otherMs) change(serverMs)
      return bestMs
    },
    recordFailure(elapsedMs) {
      if (isSweep) change(elapsedMs)
    },
  }
}

/**
 * A name that sorts after all names with this prefix, or null. It raises an ASCII character, because the successor of
 * another one may not be valid text.
 */
export function boundOf(prefix: string): string | null {
  for (let index = prefix.length - 1; index >= 0; index -= 1) {
    const code = prefix.charCodeAt(index)
    if (code < 127) return prefix.slice(0, index) + String.fromCharCode(code + 1)
  }
  return null
}
