import type { Run } from '../../index.ts'
import { needsServer } from './cases.ts'
import type { Case } from './cases.ts'

/** What the runs of a case did, in order, for the message of a failure. */
export interface History {
  /** Whether it lists each statement. Otherwise it lists only commits. */
  readonly hasStatements: boolean
  /** Returns the function that adds a line for this run. */
  startRun(run: Run): (line: string) => void
  /** The last line is the fault. */
  markFault(): void
  text(): string
}

// On each side of the fault. A loop can have thousands of statements.
const MAX_LINES = 60

export function createHistory(current: Case | undefined): History {
  const hasStatements = needsServer(current?.fault)
  const lines: string[] = []
  const jobs: string[] = []
  let lastRun: Run | undefined
  let faultIndex = 0

  function startRun(run: Run): (line: string) => void {
    if (!jobs.includes(run.id)) jobs.push(run.id)
    // Several jobs often have the same kind.
    const heading = `Job ${jobs.indexOf(run.id) + 1} '${run.kind}', run ${run.number}`
    lines.push(`${heading}:`)
    lastRun = run
    return (line) => {
      if (hasStatements && lastRun !== run) lines.push(`${heading}, continues:`)
      lastRun = run
      lines.push(`  ${line}`)
    }
  }

  function text(): string {
    if (!hasStatements) return lines.join('\n')
    const start = Math.max(0, faultIndex - MAX_LINES)
    const end = faultIndex + MAX_LINES
    const shown = lines.slice(start, end)
    if (start > 0) shown.unshift(`(${start} earlier lines)`)
    if (end < lines.length) shown.push(`(${lines.length - end} later lines)`)
    return shown.join('\n')
  }

  return { hasStatements, startRun, markFault: () => void (faultIndex = lines.length), text }
}
