import { openSync, readFileSync, existsSync, writeSync } from 'node:fs'

/**
 * Logs the errors that calls reject with, next to the facts. They are expected while the database
 * is unavailable, but worth reading.
 */
export type LogError = (where: string, error: unknown) => void

export function createErrorLog(log: string): LogError {
  const file = openSync(pathOf(log), 'a')
  return (where, error) => {
    writeSync(file, `${where}: ${describeError(error)}\n`)
  }
}

/** How often each error occurred, ignoring numbers and ids. */
export function countErrors(logs: readonly string[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>()
  for (const log of logs) {
    if (!existsSync(pathOf(log))) continue
    for (const line of readFileSync(pathOf(log), 'utf8').split('\n').slice(0, -1)) {
      counts.set(line, (counts.get(line) ?? 0) + 1)
    }
  }
  return counts
}

function pathOf(log: string): string {
  return `${log}.errors`
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const code: unknown = Reflect.get(error, 'code')
  const sqlstate: unknown = Reflect.get(error, 'sqlstate')
  const known = [code, sqlstate].filter((each) => typeof each === 'string').join(' ')
  const message = error.message.replaceAll(/\d+/g, '#').replaceAll(/#[0-9A-Z]{8,}/g, '#')
  return `${error.name} ${known} ${message.slice(0, 140)}`
}
