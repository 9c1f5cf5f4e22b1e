import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { filesIn } from './crashes/sources.ts'

const root = new URL('../../', import.meta.url)

/** Whether `AbortSignal.any` gets a signal of `AbortSignal.timeout`, directly or in a variable, or one that a timer aborts. */
function combinesTimeout(text: string): boolean {
  const variables = new Set([
    ...[...text.matchAll(/(\w+) = AbortSignal\.timeout\(/g)].map(([, name]) => name),
    ...[...text.matchAll(/setTimeout\(\(\) => (\w+)\.abort\(/g)].map(
      ([, name]) => `${name}.signal`,
    ),
  ])
  return [...text.matchAll(/AbortSignal\.any\([\s*]*\[([^\]]*)/g)].some(
    ([, list = '']) =>
      list.includes('AbortSignal.timeout') ||
      list.split(/[\s*,]+/).some((name) => variables.has(name)),
  )
}

// On Node 26.5, a garbage collection drops such a timeout, so the work that it limits can hang forever.
test('no page, doc comment or example passes a timeout to AbortSignal.any', () => {
  const paths = ['README.md', ...['docs', 'src', 'examples'].flatMap(filesIn)]
  expect(
    paths.filter((path) => combinesTimeout(readFileSync(new URL(path, root), 'utf8'))),
  ).toEqual([])
})

test.each([
  ['AbortSignal.any([signal, AbortSignal.timeout(1)])', true],
  [' * AbortSignal.any([\n *   AbortSignal.timeout(1),\n * ])', true],
  ['const limit = AbortSignal.timeout(1)\nAbortSignal.any([signal, limit])', true],
  ['setTimeout(() => limit.abort(), 1)\nAbortSignal.any([signal, limit.signal])', true],
  ['const signal = AbortSignal.timeout(1)\nAbortSignal.any([lock.signal, timeout.signal])', false],
])('the check of %j returns %s', (text, expected) => {
  expect(combinesTimeout(text)).toBe(expected)
})
