import { appendFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { createFactLog, readFacts } from './log.ts'

let directory: string
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'millrace-facts-'))
})
afterEach(() => rmSync(directory, { recursive: true }))

test('log entries come back as they were written, with process and time', () => {
  const path = join(directory, 'facts')
  const instants = [10, 20]
  const emit = createFactLog(path, 'A', () => instants.shift() ?? 0)
  emit({ what: 'aborted', job: 'J1', run: 1 })
  emit({ what: 'due', schedule: 'with "quotes"\nand lines', boundary: 5 })

  expect(readFacts(path)).toEqual([
    { at: 10, process: 'A', what: 'aborted', job: 'J1', run: 1 },
    { at: 20, process: 'A', what: 'due', schedule: 'with "quotes"\nand lines', boundary: 5 },
  ])
})

test('two logs that write to one file do not mix their lines', () => {
  const path = join(directory, 'facts')
  const [a, b] = [createFactLog(path, 'A'), createFactLog(path, 'B')]
  for (let run = 1; run <= 50; run += 1) {
    a({ what: 'aborted', job: 'J1', run })
    b({ what: 'aborted', job: 'J2', run })
  }
  expect(readFacts(path)).toHaveLength(100)
})

test('a line that was cut off by a kill is ignored, and a missing log is empty', () => {
  const path = join(directory, 'facts')
  createFactLog(path, 'A')({ what: 'aborted', job: 'J1', run: 1 })
  appendFileSync(path, '{"at":3,"process":"A","wh')

  expect(readFacts(path)).toHaveLength(1)
  expect(readFacts(join(directory, 'none'))).toEqual([])
})
