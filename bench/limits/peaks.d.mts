interface RecordedRun {
  readonly group?: string
  readonly start: number
  readonly end: number | null
}

export function maxRunning(runs: readonly RecordedRun[]): number
export function maxRunningInGroup(runs: readonly RecordedRun[]): number | null
export function maxInWindow(times: readonly number[], windowMs: number): number
export function createPeakMeter(): {
  add(group: string | undefined, change: number): void
  figures(): { peak: number; groupPeak: number | null }
}
