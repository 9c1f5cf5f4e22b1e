import { expect, test, vi } from 'vitest'
import { compare } from './comparison.ts'
import type { RunFiles, TestResult, TestRun } from './comparison.ts'
import { createReport } from './report.ts'

const FILES = ['a.test.ts', 'b.test.ts']

/** A run with one test in each file. */
function runWith(...states: readonly TestResult['state'][]): TestRun {
  const tests = states.map((state, index) => ({
    id: String(index),
    file: FILES[index] ?? '',
    line: 7,
    title: 'a job is retried',
    state,
    message: 'expected 4 to be 3',
  }))
  return { tests, errors: [] }
}

async function reportOf(first: TestRun, control = runWith(), second = runWith()) {
  const current = vi.fn<RunFiles>().mockResolvedValueOnce(first).mockResolvedValueOnce(second)
  const release = vi.fn<RunFiles>().mockResolvedValueOnce(control)
  const comparison = await compare(FILES, { current, release })
  return { ...createReport(comparison, { files: 5, tests: 9 }), release }
}

test('if all tests pass, the report counts them and the release does not run', async () => {
  const { text, exitCode, release } = await reportOf(runWith('passed', 'passed'))

  expect(text).toMatch(/2 tests in 2 files.*\nLeft out: 9 tests.*5 whole files.*\nNo differences/)
  expect(exitCode).toBe(0)
  expect(release).not.toHaveBeenCalled()
})

test.each([
  ['passed', 'failed', 'Differences', 1],
  ['passed', 'passed', 'Failed in one of two runs on the current build', 2],
  ['failed', 'failed', 'Did not pass on the release either', 2],
  ['skipped', 'failed', 'Did not pass on the release either', 2],
] as const)(
  'a failed test that %s on the release and then %s is listed under "%s"',
  async (control, second, heading, exitCode) => {
    const report = await reportOf(runWith('failed', 'passed'), runWith(control), runWith(second))

    expect(report.text.match(/^== .*/gm)).toEqual([`== ${heading}`])
    expect(report.text).toContain('a.test.ts:7 > a job is retried\n    expected 4 to be 3')
    expect(report.exitCode).toBe(exitCode)
    expect(report.release).toHaveBeenCalledExactlyOnceWith(['a.test.ts'])
  },
)

test.each([
  ['only skipped tests', runWith('skipped', 'skipped'), 'No test ran'],
  ['a file without tests', runWith('passed'), 'b.test.ts did not run to its end'],
  ['an unfinished test', runWith('passed', 'pending'), 'b.test.ts did not run to its end'],
  ['an error outside of tests', { ...runWith('passed', 'passed'), errors: ['broken'] }, 'broken'],
])('a run with %s is inconclusive', async (_, run, error) => {
  const { text, exitCode } = await reportOf(run)

  expect(text).toContain(error)
  expect(text).not.toContain('No differences')
  expect(exitCode).toBe(2)
})
