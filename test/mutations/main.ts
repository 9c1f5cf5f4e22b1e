// Removes one condition at a time from the statements that write, and runs quick tests on the result.
import { createVitest, type TestCase, type TestSpecification } from 'vitest/node'
import { exportedStatements } from '../support/all-statements.ts'
import { conditionsOf, isWrite } from './conditions.ts'
import { reasonFor } from './reasons.ts'
import type { Replacement } from './setup.ts'

const [sources = '', ...filters] = process.argv.slice(2)
if (filters.length === 0)
  stop(
    'Pass statements or paths in src, and their tests. For example: npm run test:mutations -- locks/ test/locks/',
  )
const writes = (await exportedStatements())
  .map(({ file, statement: { name, text } }) => ({ file, name, text }))
  .filter(({ text }) => isWrite(text))
const selected = sources.split(',').flatMap(statementsOf)

let finished: TestCase[] = []
// All runs share one instance, and so its server and its compiled files.
const vitest = await createVitest('test', {
  config: 'vitest.mutations.config.ts',
  tagsFilter: ['not slow'],
  watch: false,
  reporters: [{ onTestCaseResult: (test) => void finished.push(test) }],
})
const counts = { caught: 0, explained: 0, survived: 0 }
try {
  await testAll()
} finally {
  await vitest.close()
}
print(`${counts.caught} caught, ${counts.explained} explained, ${counts.survived} survived`)
process.exit(counts.survived > 0 ? 1 : 0)

async function testAll(): Promise<void> {
  const files = await Promise.all(filters.map((each) => vitest.globTestSpecifications([each])))
  // Filters may overlap, and a file that runs twice has no tests the second time.
  const unique = new Map(files.flat().map((file) => [file.taskId, file]))
  const broken = await failureWith(selected, [...unique.values()])
  if (broken !== undefined) throw new Error(`This test fails without a change: ${broken}`)
  if (finished.length === 0) throw new Error(`No quick test matches "${filters.join(' ')}".`)
  const plans = selected.map((statement) => ({ statement, tests: testsThatUsed(statement.name) }))
  for (const { statement, tests } of plans) {
    for (const { text, mutant } of conditionsOf(statement.text)) {
      const label = `${statement.name}: ${text}`
      const reason = reasonFor(statement.name, text)
      if (reason === undefined) {
        const failure = await failureWith([{ ...statement, text: mutant }], tests)
        report(failure === undefined ? 'survived' : 'caught', label, failure)
      } else report('explained', label, reason)
    }
  }
}

function statementsOf(source: string): readonly Replacement[] {
  const found = writes.filter(({ file, name }) => name === source || file.startsWith(source))
  if (found.length > 0) return found
  return stop(`"${source}" has no statement that writes. Pass a name, or a path without "src/".`)
}

function testsThatUsed(statement: string): TestSpecification[] {
  const tests = finished.filter((test) => test.meta().statements?.[statement])
  return [...new Set(tests.map((test) => test.module))].map((module) =>
    module.toTestSpecification(tests.filter((test) => test.module === module)),
  )
}

async function failureWith(
  replacements: readonly Replacement[],
  tests: TestSpecification[],
): Promise<string | undefined> {
  finished = []
  vitest.provide('replacements', replacements)
  const { testModules } = await vitest.runTestSpecifications(tests)
  // A file that cannot load would let each condition survive.
  const [loadError] = testModules.flatMap((module) => module.errors())
  if (loadError !== undefined) throw new Error(loadError.message)
  const failed = finished.find((test) => !test.ok())
  const message = failed?.result().errors?.[0]?.message.split('\n')[0]?.slice(0, 80)
  return failed && `${failed.module.relativeModuleId} > ${failed.fullName}: ${message}`
}

function report(result: keyof typeof counts, label: string, detail: string | undefined): void {
  counts[result] += 1
  print(`${result} ${label}`)
  if (detail !== undefined) print(`  ${detail}`)
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

function stop(message: string): never {
  process.stderr.write(`${message}\n`)
  process.exit(2)
}
