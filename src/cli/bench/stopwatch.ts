/** The milliseconds since `start`, by a monotonic clock. */
export function elapsedSince(start: bigint): number {
  return Number(process.hrtime.bigint() - start) / 1e6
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
  const start = process.hrtime.bigint()
  const cpu = process.cpuUsage()
  return {
    stop() {
      const elapsedMs = elapsedSince(start)
      const { user, system } = process.cpuUsage(cpu)
      return { elapsedMs, nodeMs: (user + system) / 1_000 }
    },
  }
}
