import { filesOf } from './comparison.ts'
import type { Comparison, TestResult } from './comparison.ts'
import type { Selection } from './selection.ts'

export interface Report {
  readonly text: string
  /** 0 if every test passed at once, 1 for differences, 2 if the result is inconclusive. */
  readonly exitCode: 0 | 1 | 2
}

export function createReport(comparison: Comparison, leftOut: Selection['leftOut']): Report {
  const { files, tests, skipped, differences, unstable, failedOnBoth, errors } = comparison
  const verdict = verdictOf(comparison)
  const lines = [
    ...section('Differences', differences.map(failureText)),
    ...section('Failed in one of two runs on the current build', unstable.map(failureText)),
    ...section('Did not pass on the release either', failedOnBoth.map(failureText)),
    ...section('Errors', errors),
    '',
    `Compared: ${tests} tests in ${files} files (${skipped} more were skipped).`,
    `Left out: ${leftOut.tests} tests of internals or of the repository, including ${leftOut.files} whole files (a table of cases counts as one test).`,
    verdict.text,
  ]
  return { ...verdict, text: lines.join('\n') }
}

function verdictOf({ differences, unstable, failedOnBoth, errors }: Comparison): Report {
  if (differences.length > 0) return { text: `Differences: ${differences.length}.`, exitCode: 1 }
  if (errors.length > 0) return { text: 'Inconclusive: see the errors above.', exitCode: 2 }
  const files = filesOf([...unstable, ...failedOnBoth])
  if (files.length === 0) return { text: 'No differences.', exitCode: 0 }
  return {
    text: `Inconclusive. Compare these files again on an idle machine: ${files.join(' ')}`,
    exitCode: 2,
  }
}

function section(heading: string, items: readonly string[]): readonly string[] {
  return items.length === 0 ? [] : [`\n== ${heading}`, ...items.map((item) => `\n${item}`)]
}

function failureText({ file, line, title, message }: TestResult): string {
  return `${file}:${line} > ${title}\n${message.replaceAll(/^(?=.)/gm, '    ')}`
}
