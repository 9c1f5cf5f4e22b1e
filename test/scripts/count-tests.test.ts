// @module-tag slow
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const packageFolder = fileURLToPath(new URL('../../', import.meta.url))
const script = join(packageFolder, 'scripts', 'count-tests.mjs')

interface Counts {
  readonly passed: number
  readonly failed?: number
  readonly pending?: number
  readonly success?: boolean
}

test.each<readonly [what: string, reports: readonly Counts[], line: string, code: number]>([
  ['all passed', [{ passed: 3 }, { passed: 4 }], '7 passed, 0 failed\n', 0],
  ['some were skipped', [{ passed: 3, pending: 2 }], '3 passed, 0 failed, 2 skipped\n', 0],
  ['one failed', [{ passed: 3 }, { passed: 4, failed: 1 }], '7 passed, 1 failed\n', 1],
  ['a file broke', [{ passed: 3, success: false }], '3 passed, 1 failed\n', 1],
  ['nothing ran', [], '0 passed, 0 failed\n', 1],
  ['every test was skipped', [{ passed: 0, pending: 2 }], '0 passed, 0 failed, 2 skipped\n', 1],
])('the last line when %s', (_what, reports, line, code) => {
  const folder = mkdtempSync(join(tmpdir(), 'millrace-counts-'))
  try {
    for (const [index, counts] of reports.entries()) {
      writeFileSync(join(folder, `${index}.json`), JSON.stringify(report(counts)))
    }
    const done = spawnSync(process.execPath, [script, folder], { encoding: 'utf8' })
    expect({ line: done.stdout, code: done.status }).toEqual({ line, code })
  } finally {
    rmSync(folder, { recursive: true })
  }
})

/** As vitest's JSON reporter writes it, the fields that are read. */
function report({ passed, failed = 0, pending = 0, success = failed === 0 }: Counts): object {
  return {
    success,
    numPassedTests: passed,
    numFailedTests: failed,
    numPendingTests: pending,
    numTodoTests: 0,
    testResults: [],
  }
}

const testFile = (name: string): string => join(packageFolder, 'test', name)

test('every failure is printed again before the last line', () => {
  const folder = mkdtempSync(join(tmpdir(), 'millrace-counts-'))
  const passed = { status: 'passed', fullName: 'holds', failureMessages: [] }
  const failed = { status: 'failed', fullName: 'is kept', failureMessages: ['gone\n  at x'] }
  const testResults = [
    { name: testFile('a.test.ts'), status: 'passed', message: '', assertionResults: [passed] },
    {
      name: testFile('b.test.ts'),
      status: 'failed',
      message: '',
      assertionResults: [passed, failed],
    },
    {
      name: testFile('c.test.ts'),
      status: 'failed',
      message: 'no such module',
      assertionResults: [],
    },
  ]
  try {
    const written = { ...report({ passed: 2, failed: 1 }), testResults }
    writeFileSync(join(folder, 'run.json'), JSON.stringify(written))
    const done = spawnSync(process.execPath, [script, folder], { encoding: 'utf8' })
    expect(done.stdout.split('\n')).toEqual([
      `FAILED ${join('test', 'b.test.ts')} > is kept`,
      '  gone',
      '    at x',
      '',
      `FAILED ${join('test', 'c.test.ts')}`,
      '  no such module',
      '',
      '2 passed, 1 failed',
      '',
    ])
  } finally {
    rmSync(folder, { recursive: true })
  }
})

test('the 20 longest tests are listed, the longest first', () => {
  const folder = mkdtempSync(join(tmpdir(), 'millrace-counts-'))
  const assertionResults = Array.from({ length: 30 }, (_, index) => ({
    status: 'passed',
    fullName: `case ${index}`,
    duration: index * 1_000,
  }))
  const testResults = [{ name: testFile('a.test.ts'), status: 'passed', assertionResults }]
  try {
    writeFileSync(
      join(folder, 'run.json'),
      JSON.stringify({ ...report({ passed: 30 }), testResults }),
    )
    const done = spawnSync(process.execPath, [script, folder], { encoding: 'utf8' })
    const lines = done.stdout.split('\n').filter((line) => line.includes('case'))
    expect(lines).toHaveLength(20)
    expect(lines[0]).toBe(`   29 s  ${join('test', 'a.test.ts')} > case 29`)
  } finally {
    rmSync(folder, { recursive: true })
  }
})

test('a failed step other than the tests is counted', () => {
  const done = spawnSync(process.execPath, [script, 'no-such-folder', '2'], { encoding: 'utf8' })
  expect({ line: done.stdout, code: done.status }).toEqual({
    line: '0 passed, 2 failed\n',
    code: 1,
  })
})

test('a test that one report skips and another has run is not counted as skipped', () => {
  const folder = mkdtempSync(join(tmpdir(), 'millrace-counts-'))
  try {
    for (const status of ['passed', 'skipped']) {
      const assertionResults = [{ status, fullName: 'is slow', failureMessages: [] }]
      const counts = status === 'passed' ? { passed: 1 } : { passed: 0, pending: 1 }
      const testResults = [{ name: testFile('a.test.ts'), status: 'passed', assertionResults }]
      writeFileSync(
        join(folder, `${status}.json`),
        JSON.stringify({ ...report(counts), testResults }),
      )
    }
    const done = spawnSync(process.execPath, [script, folder], { encoding: 'utf8' })
    expect(done.stdout).toBe('1 passed, 0 failed\n')
  } finally {
    rmSync(folder, { recursive: true })
  }
})
