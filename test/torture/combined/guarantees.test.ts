import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { manualPages } from '../../support/guide.ts'
import { RULES } from './check.ts'

const ROOT = new URL('../../../', import.meta.url)
const read = (path: string): string => readFileSync(new URL(path, ROOT), 'utf8')
const manual = manualPages().map(read).join('\n')
const names = namesIn(manual)
const isTest = (name: string): boolean => name.endsWith('.test.ts')

const PROMISE = /<!--\s+checked\s+by\s.+?-->(?:\s*<!-- needs .+?-->)?/gs
const NEEDS_FAULT = /<!-- needs (?:a process fault|a server fault|Citus) -->/
const OTHER_SUITES = /\.long\.test\.ts$|^test\/(?:citus|dashboard\/browser)\//
const isUntagged = (code: string): boolean => !/tags: \['slow'\]|,\s+slow,/i.test(code)

function namesIn(text: string): readonly string[] {
  const comments = text.matchAll(/<!--\s+(?:exception,\s+)?checked\s+by\s+(.+?)\s+-->/gs)
  return [...comments].flatMap(([, list = '']) => list.split(/,\s+/))
}

function blocksIn(text: string): readonly string[] {
  return text
    .replaceAll(/^\|.*\n\| -.*$/gm, '')
    .split(/\n\n|\n(?=- |\| )/)
    .filter((block) => block.trim() !== '' && !block.startsWith('#'))
}

/** Reads the text, because Vitest must import a file to list its tests. */
function hasQuickTest(source: string): boolean {
  // Vitest would apply the tag to this file if the pattern spelled it with a space.
  if (/@module-tag\sslow/.test(source)) return false
  const [, ...blocks] = source.split(/^(?:test|describe|for)\b/m)
  return blocks.some((block) => {
    const [head = '', ...nested] = block.split(/^ +test\b/m)
    return isUntagged(head) && (nested.length === 0 || nested.some(isUntagged))
  })
}

function runsInNpmTest(name: string): boolean {
  return isTest(name) && !OTHER_SUITES.test(name) && hasQuickTest(read(name))
}

test('each paragraph, list item and table row of the guarantees names what checks it', () => {
  const blocks = blocksIn(read('docs/guide/guarantees.md'))
  expect(blocks.length).toBeGreaterThan(20)
  expect(blocks.filter((block) => namesIn(block).length === 0)).toEqual([])
})

test('the manual names exactly the rules of the checker', () => {
  expect(new Set(names.filter((name) => !isTest(name)))).toEqual(new Set(Object.keys(RULES)))
})

test('the tests that the manual names exist', () => {
  expect(names.filter(isTest).filter((path) => !existsSync(new URL(path, ROOT)))).toEqual([])
})

test('each promise names a file that runs in npm test, unless it needs a fault or Citus', () => {
  const promises = manual.match(PROMISE) ?? []
  const unchecked = promises.filter(
    (comment) => !NEEDS_FAULT.test(comment) && !namesIn(comment).some(runsInNpmTest),
  )
  expect(promises.length).toBeGreaterThan(45)
  expect(unchecked).toEqual([])
})

test.each([
  ["test('a', SLOW, run)\ntest('b', run)", true],
  ["test(\n  'a',\n  SLOW,\n  run,\n)", false],
  ["describe('a', { tags: ['slow'] }, () => {\n  test('b', run)\n})", false],
  ["// @module-tag\tslow\ntest('a', run)", false],
])('whether %j has a quick test is %s', (source, expected) => {
  expect(hasQuickTest(source)).toBe(expected)
})
