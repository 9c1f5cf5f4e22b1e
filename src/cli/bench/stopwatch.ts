/** The milliseconds since `start`, by a monotonic clock. */
export function elapsedSince(begin: bigint): number {
  return Number(process.hrtime.bigint() - begin) / 1e6
}

/** How long some work took, and how much CPU time this process used for it. */
export interface Usage {
  readonly elapsedMs: number
  readonly nodeMs: number
}

export interface Stopwatch {
  stop(): Usage
}

export function startStopwatch(): Stopwatch {
  const begin = process.hrtime.bigint()
  const cpu = process.cpuUsage()
  return {
    stop() {
      const elapsedMs = elapsedSince(begin)
      const { user, system } = process.cpuUsage(cpu)
      return { elapsedMs, nodeMs: (user + system) / 1_000 }
    },
  }
}
