import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { manualPages } from '../support/guide.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const read = (path: string): string => readFileSync(join(root, path), 'utf8')

// A block marked `ts file` is a whole file that the reader saves. Its first line is a comment with
// the name. Such files import each other, even across pages, so they are tested in one folder.
const files = new Map(
  manualPages()
    .flatMap((page) => [...read(page).matchAll(/^```ts file\n\/\/ (\S+)\n([^]*?)^```/gm)])
    .map(([, name = '', code = '']) => [name, code]),
)
let cwd = ''

beforeAll(() => {
  // Inside the package, so that the files find `millrace` by its name.
  mkdirSync(join(root, 'build'), { recursive: true })
  cwd = mkdtempSync(join(root, 'build', 'files-'))
  // The manual's timeouts are not meant for a machine that runs other suites too.
  for (const [name, code] of files)
    writeFileSync(join(cwd, name), code.replaceAll('timeout: 60_000', 'timeout: 300_000'))
})
afterAll(() => rmSync(cwd, { recursive: true }))

test('the files of the manual compile', () => {
  const config = {
    extends: '../../tsconfig.json',
    compilerOptions: { isolatedDeclarations: false, declaration: false, declarationMap: false },
    files: [...files.keys()],
    include: [],
  }
  writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify(config))

  const { status, stdout } = node(join(root, 'node_modules/typescript/bin/tsc'))

  expect({ status, stdout }).toEqual({ status: 0, stdout: '' })
})

test('the tests on the pages about testing pass, with the saga of the recipes', () => {
  writeFileSync(
    join(cwd, 'vitest.config.mjs'),
    'export default { test: { testTimeout: 60_000, maxWorkers: 1 } }',
  )

  const { status, stdout, stderr } = node(join(root, 'node_modules/vitest/vitest.mjs'), 'run')

  expect(stdout + stderr).toContain('Tests  5 passed (5)')

  expect(status).toBe(0)
})

function node(...argv: readonly string[]) {
  const env = { ...process.env, NO_COLOR: '1' }
  return spawnSync(process.execPath, argv, { cwd, env, encoding: 'utf8', timeout: 550_000 })
}
