import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { RULES } from './check.ts'

const ROOT = new URL('../../../', import.meta.url)
const page = readFileSync(new URL('docs/guide/guarantees.md', ROOT), 'utf8')
const names = namesIn(page)
const isTest = (name: string): boolean => name.endsWith('.test.ts')

const NEEDS_FAULT = /<!-- needs a (?:process|server) fault -->/
const OTHER_SUITES = /\.long\.test\.ts$|^test\/(?:citus|dashboard\/browser)\//
const isUntagged = (code: string): boolean => !/tags: \['slow'\]|,\s+slow,/i.test(code)

function namesIn(text: string): readonly string[] {
  return [...text.matchAll(/<!-- checked by (.+?) -->/gs)].flatMap(([, list = '']) =>
    list.split(/,\s+/),
  )
}

function promisesIn(text: string): readonly string[] {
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
  return (
    isTest(name) &&
    !OTHER_SUITES.test(name) &&
    hasQuickTest(readFileSync(new URL(name, ROOT), 'utf8'))
  )
}

test('each paragraph, list item and table row of the guarantees names what checks it', () => {
  const promises = promisesIn(page)
  expect(promises.length).toBeGreaterThan(30)
  expect(promises.filter((block) => !block.includes('<!-- checked by '))).toEqual([])
})

test('the guarantees name exactly the rules of the checker', () => {
  expect(new Set(names.filter((name) => !isTest(name)))).toEqual(new Set(Object.keys(RULES)))
})

test('the tests that the guarantees name exist', () => {
  expect(names.filter(isTest).filter((path) => !existsSync(new URL(path, ROOT)))).toEqual([])
})

test('each promise names a file that runs in npm test, unless it needs a fault', () => {
  const promises = promisesIn(page.slice(0, page.indexOf('\n## Exceptions')))
  const unchecked = promises.filter(
    (block) => !NEEDS_FAULT.test(block) && !namesIn(block).some(runsInNpmTest),
  )
  expect(promises.length).toBeGreaterThan(30)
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
