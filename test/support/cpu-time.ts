/** The CPU time of this process so far. Unlike elapsed time, it does not grow with the machine's load. */
export function cpuMs(): number {
  return process.cpuUsage().user / 1_000
}
