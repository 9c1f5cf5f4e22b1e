import { expect, test } from 'vitest'
import { selectTests } from './selection.ts'
import type { Selection } from './selection.ts'

const FILE = 'test/jobs.test.ts'
const PLAIN = `test('plain', () => {})`
const SUPPORT = `
  import { connect, plan } from '../../src/client.ts'
  export const setup = () => connect()
  export const explain = () => planned()
  function planned() { return plan() }`

function select(files: Record<string, string>, filters: readonly string[] = []): Selection {
  const sources = {
    'src/index.ts': `export { open } from './open.ts'`,
    'test/support/mill.ts': SUPPORT,
    ...files,
  }
  return selectTests(new Map(Object.entries(sources)), ['src/index.ts'], filters)
}

test.each([
  ['an entry point', `import { open } from '../src/index.ts'`, 'open()'],
  ['an entry point on demand', '', `import('../src/index.ts')`],
  ['a public value from its own file', `import { open } from '../src/open.ts'`, 'open()'],
  ['an internal type', `import type { Plan } from '../src/client.ts'`, 'read<Plan>()'],
  ['a client from a support file', `import { setup } from './support/mill.ts'`, 'setup()'],
  ['a field named like an internal', `import { plan } from '../src/client.ts'`, 'job.plan'],
])('a test that uses %s is selected', (_, imports, body) => {
  const selection = select({ [FILE]: `${imports}\ntest('subject', () => ${body})` })

  expect(selection).toMatchObject({ files: [FILE], leftOut: { files: 0, tests: 0 } })
})

test.each([
  ['an internal', `import { plan as build } from '../src/client.ts'`, 'run({ build })'],
  ['an internal module', `import * as client from '../src/client.ts'`, 'client.plan()'],
  ['an internal module on demand', '', `import('../src/client.ts')`],
  ['an internal for support files', `import { connect } from '../src/client.ts'`, 'connect()'],
  ['an internal indirectly', `import { explain } from './support/mill.ts'`, 'explain()'],
  ['the manual', `const page = read('../docs/größe.md')`, 'page'],
  ['the snapshot of the API', '', `read('api.txt')`],
])('a test that uses %s is left out, and the next one stays on its line', (_, imports, body) => {
  const { pruned, leftOut } = select({
    [FILE]: `${imports}\ntest('subject', () => ${body})\n${PLAIN}`,
  })

  expect(pruned.get(FILE)?.split('\n').slice(1)).toEqual([expect.stringMatching(/^ +$/), PLAIN])
  expect(leftOut).toEqual({ files: 0, tests: 1 })
})

test('a hook that uses an internal removes its suite, and a test only itself', () => {
  const { pruned } = select({
    [FILE]: `import { plan } from '../src/client.ts'
      describe('hooked', () => { beforeAll(plan); test('first', () => {}) })
      describe('mixed', () => { test('second', plan); test('third', () => {}) })`,
  })

  expect(pruned.get(FILE)?.match(/'\w+'/g)).toEqual([`'mixed'`, `'third'`])
})

test('the files that replace the source only re-export the build', () => {
  const { shims } = select({
    [FILE]: `import { open } from '../src/open.ts'; import { setup } from './support/mill.ts'; ${PLAIN}`,
  })

  expect(Object.fromEntries(shims)).toEqual({
    'src/index.ts': `export * from '../dist/index.js'\n`,
    'src/open.ts': `export { open as open } from '../dist/index.js'\n`,
    'src/client.ts': `export { connect as connect } from '../dist/internals.js'\n`,
  })
})

test('long tests, tests of the repository and files outside the filters do not run', () => {
  const paths = [FILE, 'test/jobs.long.test.ts', 'test/docs/jobs.test.ts', 'test/locks.test.ts']
  const selection = select(Object.fromEntries(paths.map((path) => [path, PLAIN])), ['jobs'])

  expect(selection).toMatchObject({ files: [FILE], leftOut: { files: 1, tests: 1 } })
})

test('a filter without tests, a release without tests and a syntax error are errors', () => {
  expect(() => select({ [FILE]: PLAIN }, ['jobs', 'jbos'])).toThrow('"jbos" matches no file')
  expect(() => select({})).toThrow('the release has no test')
  expect(() => select({ [FILE]: 'test(' })).toThrow(`${FILE} cannot be parsed`)
})
