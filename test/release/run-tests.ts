import { inspect, stripVTControlCharacters } from 'node:util'
import { startVitest } from 'vitest/node'
import type { SerializedError, TestModule } from 'vitest/node'
import type { TestResult, TestRun } from './comparison.ts'

/** Runs files of a project with its own Vitest configuration, and prints the progress. */
export async function runTests(folder: string, files: readonly string[]): Promise<TestRun> {
  const previous = process.cwd()
  // Tests resolve paths from the working directory.
  process.chdir(folder)
  try {
    const { state } = await startVitest('test', [], {
      include: [...files],
      watch: false,
      includeTaskLocation: true,
      // Both caches would only grow, because the folder is temporary.
      cache: false,
      fsModuleCache: false,
      reporters: [
        {
          onTestModuleEnd: (module) =>
            void process.stdout.write(module.ok() ? '.' : `\n${module.relativeModuleId} failed\n`),
          onTestRunEnd: () => void process.stdout.write('\n'),
        },
      ],
    })
    const modules = state.getTestModules()
    const unhandled = state.getUnhandledErrors().map((error) => `Unhandled: ${inspect(error)}`)
    return {
      tests: modules.flatMap(resultsOf),
      errors: [...modules.flatMap(errorsOf), ...unhandled],
    }
  } finally {
    process.chdir(previous)
  }
}

function resultsOf(module: TestModule): readonly TestResult[] {
  const file = module.relativeModuleId
  return [...module.children.allTests()].map((test) => {
    const { state, errors = [] } = test.result()
    const line = test.location?.line ?? 0
    const message = errors.map(errorText).join('\n')
    return { id: test.id, file, line, title: test.fullName, state, message }
  })
}

/** Errors in loading a file and in its hooks. */
function errorsOf(module: TestModule): readonly string[] {
  return [module, ...module.children.allSuites()]
    .flatMap((suite) => suite.errors())
    .map((error) => `${module.relativeModuleId}: ${errorText(error)}`)
}

function errorText({ message, diff, cause }: SerializedError): string {
  const lines = [message]
  if (typeof diff === 'string') lines.push(diff)
  if (cause) lines.push(`Caused by: ${errorText(cause)}`)
  return stripVTControlCharacters(lines.join('\n'))
}
