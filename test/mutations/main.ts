// Removes one condition at a time from the statements that write, and runs quick tests on the result.
import { spawnSync } from 'node:child_process'
import { stripVTControlCharacters } from 'node:util'
import { exportedStatements } from '../support/all-statements.ts'
import { conditionsOf, isWrite } from './conditions.ts'

const VITEST = ['vitest', 'run', '--config=vitest.mutations.config.ts', '--tags-filter=not slow']

const [source, ...tests] = process.argv.slice(2)
if (source === undefined || tests.length === 0)
  stop(
    'Pass a statement or a path in src, and its tests. For example: npm run test:mutations -- locks/ test/locks/',
  )

const selected = (await exportedStatements())
  .map(({ file, statement: { name, text } }) => ({ file, name, text }))
  .filter(({ file, name, text }) => isWrite(text) && (name === source || file.startsWith(source)))
if (selected[0] === undefined)
  stop(`"${source}" has no statement that writes. Pass a name, or a path without "src/".`)

const broken = failedTestWith(selected[0])
if (broken !== undefined) stop(`This test fails without a change: ${broken}`)

const counts = { caught: 0, survived: 0 }
for (const statement of selected) {
  for (const { text, mutant } of conditionsOf(statement.text)) {
    const failed = failedTestWith({ ...statement, text: mutant })
    const result = failed === undefined ? 'survived' : 'caught'
    counts[result] += 1
    process.stdout.write(`${result} ${statement.name}: ${text.replaceAll(/\s+/g, ' ')}\n`)
    if (failed !== undefined) process.stdout.write(`  by ${failed}\n`)
  }
}
process.stdout.write(`${counts.caught} caught, ${counts.survived} survived\n`)
process.exitCode = counts.survived > 0 ? 1 : 0

function failedTestWith(statement: (typeof selected)[number]): string | undefined {
  const { status, stderr } = spawnSync('npx', [...VITEST, ...tests], {
    env: { ...process.env, MILLRACE_MUTANT: JSON.stringify(statement) },
    encoding: 'utf8',
    maxBuffer: Number.POSITIVE_INFINITY,
  })
  if (status === 0) return undefined
  return /FAIL +(.* > .*)/.exec(stripVTControlCharacters(stderr))?.[1] ?? stop(stderr)
}

function stop(message: string): never {
  process.stderr.write(`${message}\n`)
  process.exit(2)
}
