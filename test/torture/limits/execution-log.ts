import { openSync, readFileSync, writeSync } from 'node:fs'
import type { Run } from 'millrace'
import type { Execution } from './history.ts'

type ExecutionEnd = Pick<Execution, 'to' | 'hasSucceeded' | 'hold'>

/** Logs the beginning of an execution, and returns the function that logs its end. Writes survive SIGKILL. */
export type ExecutionLog = (run: Pick<Run, 'id' | 'number'>) => (end: ExecutionEnd) => void

export function createExecutionLog(path: string, worker: string): ExecutionLog {
  const file = openSync(path, 'a')
  let count = 0
  return (run) => {
    const number = (count += 1)
    const begun = { job: run.id, run: run.number, worker, from: Date.now() }
    function write(end: ExecutionEnd): void {
      writeSync(file, `${JSON.stringify([number, { ...begun, ...end }])}\n`)
    }
    write({ to: null, hasSucceeded: false })
    return write
  }
}

/** The second line of an execution replaces the first. A kill may cut off the last line. */
export function readExecutions(path: string): Execution[] {
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
  const entries = lines.map((line): [number, Execution] => JSON.parse(line))
  return [...new Map(entries).values()]
}
