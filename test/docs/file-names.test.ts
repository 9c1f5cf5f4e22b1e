import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const root = fileURLToPath(new URL('../../', import.meta.url))

test.each([
  'ARCHITECTURE.md',
  'CONTRIBUTING.md',
  'docs/contributing/writing-statements.md',
  'docs/contributing/long-tests.md',
  'docs/contributing/claims.md',
  'docs/contributing/recipes.md',
  'docs/contributing/manual.md',
  'docs/contributing/releases.md',
])('every file that %s names by its path exists', (page) => {
  const text = readFileSync(`${root}${page}`, 'utf8')
  const paths = [...text.matchAll(/`((?:[\w-]+\/)+[\w.-]+\.(?:ts|mjs))`/g)].map(
    ([, path = '']) => path,
  )
  expect(paths).not.toEqual([])
  const exists = (path: string) =>
    ['', 'src/', 'src/worker/claim/'].some((from) => existsSync(`${root}${from}${path}`))
  expect(paths.filter((path) => !exists(path))).toEqual([])
})
