export interface TestResult {
  /** Derived from the file and the position in it, because titles may repeat or contain random values. */
  readonly id: string
  readonly file: string
  readonly line: number
  readonly title: string
  readonly state: 'passed' | 'failed' | 'skipped' | 'pending'
  /** Why it failed, with the expected and the actual value. */
  readonly message: string
}

export interface TestRun {
  readonly tests: readonly TestResult[]
  /** Errors outside of tests. */
  readonly errors: readonly string[]
}

export type RunFiles = (files: readonly string[]) => Promise<TestRun>

export interface Comparison {
  readonly files: number
  readonly tests: number
  readonly skipped: number
  /** Failed twice on the current build, and passed on the release in between. */
  readonly differences: readonly TestResult[]
  /** Failed only once: by chance, or because of a new race. */
  readonly unstable: readonly TestResult[]
  readonly failedOnBoth: readonly TestResult[]
  readonly errors: readonly string[]
}

/** Only files with a failure run again. They run whole, because a test may rely on an earlier one. */
export async function compare(
  files: readonly string[],
  run: { readonly current: RunFiles; readonly release: RunFiles },
): Promise<Comparison> {
  const first = await run.current(files)
  const failed = first.tests.filter(({ state }) => state === 'failed')
  const control = await runAgain(failed, run.release)
  const suspects = failed.filter((test) => stateIn(control, test) === 'passed')
  const second = await runAgain(suspects, run.current)
  const differences = suspects.filter((test) => stateIn(second, test) === 'failed')

  const compared = first.tests.filter(({ state }) => state === 'passed' || state === 'failed')
  const unfinished = files.filter((file) => !hasFinished(first, file))
  return {
    files: filesOf(compared).length,
    tests: compared.length,
    skipped: first.tests.length - compared.length,
    differences,
    unstable: suspects.filter((test) => !differences.includes(test)),
    failedOnBoth: failed.filter((test) => !suspects.includes(test)),
    errors: [
      ...new Set([...first.errors, ...second.errors]),
      ...control.errors.map((error) => `On the release: ${error}`),
      ...unfinished.map((file) => `${file} did not run to its end`),
      ...(compared.length === 0 ? ['No test ran'] : []),
    ],
  }
}

export function filesOf(tests: readonly TestResult[]): readonly string[] {
  return [...new Set(tests.map(({ file }) => file))]
}

async function runAgain(tests: readonly TestResult[], run: RunFiles): Promise<TestRun> {
  return tests.length === 0 ? { tests: [], errors: [] } : run(filesOf(tests))
}

function stateIn(run: TestRun, { id }: TestResult): TestResult['state'] | undefined {
  return run.tests.find((test) => test.id === id)?.state
}

function hasFinished(run: TestRun, file: string): boolean {
  const tests = run.tests.filter((test) => test.file === file)
  return tests.length > 0 && tests.every(({ state }) => state !== 'pending')
}
