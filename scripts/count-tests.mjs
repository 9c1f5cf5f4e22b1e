// Sums Vitest's JSON reports in a folder (default: build/test-results). Prints the longest tests, and
// every failure again, so that the end of a long log shows what broke. The last line is `N passed, N failed`,
// with `, N skipped` if there are any. Exits with 1 if a test failed, a file could not run, or there is
// nothing to count. The second argument is the number of other CI steps that failed, so that the line
// does not say 0 failed then.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { packageFolder } from './tools.mjs'

// Enough for the message and the first stack frames of a failure, without a diff of thousands of
// lines.
const MAX_LINES = 30
const LONGEST_COUNT = 20

const folder = process.argv[2] ?? join(packageFolder, 'build', 'test-results')
const reports = existsSync(folder)
  ? readdirSync(folder).map((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')))
  : []

/** @param {string} field */
const sum = (field) => reports.reduce((total, report) => total + report[field], 0)

// A file that breaks before its first test counts no failed test, only a run without success.
const brokenFiles = reports.filter(
  (report) => !report.success && report.numFailedTests === 0,
).length
const passed = sum('numPassedTests')
const failed = Math.max(sum('numFailedTests') + brokenFiles, Number(process.argv[3] ?? 0))
const skipped = sum('numPendingTests') + sum('numTodoTests') - countRunElsewhere()

printLongest()
for (const failure of reports.flatMap(failuresOf)) process.stdout.write(`${failure}\n\n`)
process.stdout.write(
  `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}\n`,
)
if (failed > 0 || passed === 0) process.exitCode = 1

/**
 * @param {{ testResults: readonly { name: string, status: string, message: string, assertionResults:
 *   readonly { status: string, fullName: string, failureMessages: readonly string[] }[] }[] }} report
 * @returns {readonly string[]} A file that broke before its tests has only a message of its own.
 */
function failuresOf({ testResults }) {
  return testResults.flatMap(({ name, status, message, assertionResults }) => {
    const file = relative(packageFolder, name)
    const failed = assertionResults.filter((result) => result.status === 'failed')
    if (failed.length === 0) return status === 'failed' ? [formatFailure(file, message)] : []
    return failed.map((result) =>
      formatFailure(`${file} > ${result.fullName}`, result.failureMessages.join('\n')),
    )
  })
}

/**
 * @param {string} title
 * @param {string} details
 */
function formatFailure(title, details) {
  const lines = details.split('\n')
  return [`FAILED ${title}`, ...lines.slice(0, MAX_LINES).map((line) => `  ${line}`)].join('\n')
}

function printLongest() {
  /** @type {{ name: string, assertionResults: { fullName: string, duration?: number }[] }[]} */
  const files = reports.flatMap((report) => report.testResults)
  const lines = files
    .flatMap(({ name, assertionResults }) =>
      assertionResults.map(({ fullName, duration = 0 }) => ({ name, fullName, duration })),
    )
    .filter(({ duration }) => duration > 0)
    .toSorted((one, other) => other.duration - one.duration)
    .slice(0, LONGEST_COUNT)
    .map(({ name, fullName, duration }) => {
      const seconds = (duration / 1_000).toFixed(0).padStart(5)
      return `${seconds} s  ${relative(packageFolder, name)} > ${fullName}`
    })
  if (lines.length > 0) process.stdout.write(`The longest tests:\n${lines.join('\n')}\n\n`)
}

/** A filter by tag reports the other tests as skipped, although another report has their results. */
function countRunElsewhere() {
  /** @type {{ name: string, assertionResults: { status: string, fullName: string }[] }[]} */
  const files = reports.flatMap((report) => report.testResults)
  const tests = files.flatMap(({ name, assertionResults }) =>
    assertionResults.map(({ status, fullName }) => ({
      key: `${name} ${fullName}`,
      hasRun: status === 'passed' || status === 'failed',
    })),
  )
  const run = new Set(tests.filter(({ hasRun }) => hasRun).map(({ key }) => key))
  return tests.filter(({ key, hasRun }) => !hasRun && run.has(key)).length
}
