import { expect, test } from 'vitest'
import { withoutUnchanged } from './unchanged.ts'

const JOBS = 'test/jobs.test.ts'
const LOCKS = 'test/locks.test.ts'
const RELEASE = new Map([
  [JOBS, `import './support/mill.ts'; import './support/notices.ts'; read('test/data/jobs.json')`],
  [LOCKS, `import './support/mill.ts'; start('locker.mjs')`],
  ['test/data/jobs.json', '[]'],
  ['test/other/notices.ts', ''],
  ['test/processes/locker.mjs', `import './kinds.mjs'`],
  ['test/processes/kinds.mjs', `import './locker.mjs'`],
  ['test/support/mill.ts', `import './file-database.ts'`],
  ['test/support/file-database.ts', `import './row-rules.ts'`],
  ['test/support/row-rules.ts', ''],
  ['test/support/notices.ts', ''],
  ['vitest.config.ts', ''],
])

const afterEditOf = (path: string) =>
  withoutUnchanged([JOBS, LOCKS], RELEASE, new Map(RELEASE).set(path, 'edited'))

test.each([
  ['a test file', JOBS, [JOBS]],
  ['a support file', 'test/support/notices.ts', [JOBS]],
  ['a data file', 'test/data/jobs.json', [JOBS]],
  ['an import of a started program', 'test/processes/kinds.mjs', [LOCKS]],
  ['the shared setup', 'test/support/mill.ts', [JOBS, LOCKS]],
  ['a check that each database gets', 'test/support/row-rules.ts', [JOBS, LOCKS]],
  ['the configuration', 'vitest.config.ts', [JOBS, LOCKS]],
  ['a file with the name of an imported one', 'test/other/notices.ts', []],
  ['a new file', 'test/new.test.ts', []],
])('an edit of %s selects only the tests that depend on it', (_, path, files) => {
  expect(afterEditOf(path)).toEqual({ files, ignored: [] })
})

test('a test file that was deleted or moved is selected', () => {
  const current = new Map([...RELEASE].filter(([path]) => path !== LOCKS))
  expect(withoutUnchanged([JOBS, LOCKS], RELEASE, current).files).toEqual([LOCKS])
})

test('an edit of a file that only provides databases selects nothing, and is reported', () => {
  const path = 'test/support/file-database.ts'
  expect(afterEditOf(path)).toEqual({ files: [], ignored: [path] })
})
