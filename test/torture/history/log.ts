import { existsSync, openSync, readFileSync, writeSync } from 'node:fs'
import type { FactData, Fact } from './fact.ts'

/**
 * Appends facts to the log file of a process as JSON lines. Writes are synchronous, so they survive
 * SIGKILL. An incomplete last line is ignored.
 */
export type FactLog = (details: FactData) => void

/** `now` is the machine's wall time: a process whose clock is set wrong on purpose passes one that is right. */
export function createFactLog(
  path: string,
  process: string,
  now: () => number = Date.now,
): FactLog {
  const file = openSync(path, 'a')
  return (details) => {
    writeSync(file, `${JSON.stringify({ at: now(), process, ...details })}\n`)
  }
}

/** Does not validate the lines, because `createFactLog` wrote them. */
export function readFacts(path: string): readonly Fact[] {
  if (!existsSync(path)) return []
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
  return lines.map((line): Fact => JSON.parse(line))
}
