// `npm run generate`: updates every generated file. Each step reads the results of those before it.
import { run } from './tools.mjs'

/** @param {string[]} tests */
function updateSnapshots(...tests) {
  const files = tests.map((name) => `test/database/verify/${name}.test.ts`)
  run('npx', ['vitest', 'run', ...files, '--update=true', '--testNamePattern=npm run generate'])
}

run('node', ['scripts/function-migration.ts'])
updateSnapshots('expected-catalogue')
updateSnapshots('statements', 'verify')
run('npm', ['run', 'api'])
run('npm', ['run', 'reference'])
