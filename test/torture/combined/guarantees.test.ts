import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { RULES } from './check.ts'

const ROOT = new URL('../../../', import.meta.url)
const page = readFileSync(new URL('docs/guide/guarantees.md', ROOT), 'utf8')
const names = [...page.matchAll(/<!-- checked by (.+?) -->/gs)].flatMap(([, list = '']) =>
  list.split(/,\s+/),
)
const isTest = (name: string): boolean => name.endsWith('.test.ts')

test('each paragraph, list item and table row of the guarantees names what checks it', () => {
  const promises = page
    .replaceAll(/^\|.*\n\| -.*$/gm, '')
    .split(/\n\n|\n(?=- |\| )/)
    .filter((block) => block.trim() !== '' && !block.startsWith('#'))
  expect(promises.length).toBeGreaterThan(30)
  expect(promises.filter((block) => !block.includes('<!-- checked by '))).toEqual([])
})

test('the guarantees name exactly the rules of the checker', () => {
  expect(new Set(names.filter((name) => !isTest(name)))).toEqual(new Set(Object.keys(RULES)))
})

test('the tests that the guarantees name exist', () => {
  expect(names.filter(isTest).filter((path) => !existsSync(new URL(path, ROOT)))).toEqual([])
})
