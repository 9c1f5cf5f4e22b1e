import { readFileSync } from 'node:fs'
import type { Message } from './messages.ts'

/** A line of the log. All workers append to one file, so its order is causal. */
export interface Entry extends Message {
  /** `killed` ends every run of that process. */
  readonly event: 'started' | 'succeeded' | 'failed' | 'killed'
  readonly pid: number
}

export interface Violations {
  /** Messages without a successful run. */
  readonly missing: number
  /** Runs that started during another run of their key. */
  readonly overlapping: number
  /** Runs that started before the previous message had succeeded, or after a later one had started. */
  readonly outOfOrder: number
}

export function readLog(path: string): Entry[] {
  // The last line is empty, or still being written.
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
  return lines.map((line): Entry => JSON.parse(line))
}

export function countViolations(entries: readonly Entry[], sent: readonly Message[]): Violations {
  const succeeded = new Set<string>()
  const newest = new Map<string, number>()
  let running: Entry[] = []
  let overlapping = 0
  let outOfOrder = 0
  for (const entry of entries) {
    const { event, key, index, pid } = entry
    if (event === 'started') {
      const last = newest.get(key) ?? 0
      const isEarly = index > 0 && !succeeded.has(idOf({ key, index: index - 1 }))
      if (isEarly || index < last) outOfOrder += 1
      if (running.some((other) => other.key === key)) overlapping += 1
      newest.set(key, Math.max(last, index))
      running.push(entry)
    } else {
      if (event === 'succeeded') succeeded.add(idOf(entry))
      running = running.filter(
        (other) => other.pid !== pid || (event !== 'killed' && idOf(other) !== idOf(entry)),
      )
    }
  }
  const missing = sent.filter((message) => !succeeded.has(idOf(message))).length
  return { missing, overlapping, outOfOrder }
}

function idOf({ key, index }: Message): string {
  return `${key} ${index}`
}
