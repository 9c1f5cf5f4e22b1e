import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import type { Logger } from 'millrace'

const ignore = (): void => undefined

/**
 * Writes the warnings and errors of a process to a file next to its log, except for planned
 * failures.
 */
export function createWarningLogger(log: string): Logger {
  const write =
    (level: string) =>
    (facts: object, message: string): void => {
      const line = `${level}: ${message} ${JSON.stringify(facts)}\n`
      if (!line.includes(' as planned')) appendFileSync(fileOf(log), line)
    }
  return { error: write('error'), warn: write('warn'), info: ignore, debug: ignore }
}

export function readWarnings(log: string): readonly string[] {
  const file = fileOf(log)
  return existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : []
}

function fileOf(log: string): string {
  return `${log}.warnings`
}
