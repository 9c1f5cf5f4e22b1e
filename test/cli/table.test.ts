import { expect, test } from 'vitest'
import { table } from '../../src/cli/output/output.ts'

test('columns are aligned by their width on a terminal', () => {
  const rows = ['日本語', 'e\u0301', '🎉', ''].map((name) => [name, 1])
  expect(table(['name', 'n'], rows).split('\n').slice(1)).toEqual([
    '日本語  1',
    'e\u0301       1',
    '🎉      1',
    '        1',
  ])
})

test('a table may have more rows than a call may have arguments', () => {
  const rows = Array.from({ length: 150_000 }, (_, n) => [n])
  expect(table(['n'], rows).endsWith('\n149999')).toBe(true)
})
