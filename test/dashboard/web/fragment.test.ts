import { expect, test } from 'vitest'
import { fragmentOf, parseFragment } from '../../../src/dashboard/web/format/fragment.ts'

test.each(['a/b?c#d', '%', 'مرحبا', '🦄', '__proto__', ' ', 'x&y=z'])(
  'the name %j survives in a URL',
  (name) => {
    const route = parseFragment(fragmentOf('queues', name, { kind: [name, name] }))
    expect(route).toMatchObject({ page: 'queues', of: name })
    expect(route.query.getAll('kind')).toEqual([name, name])
  },
)

test('a URL without a page, or with one that does not exist, is the overview', () => {
  const overview = { page: 'overview', of: null }
  expect(parseFragment('')).toMatchObject(overview)
  expect(parseFragment('#/')).toMatchObject(overview)
  expect(parseFragment('#/nothing/here?x=1')).toMatchObject(overview)
  expect(parseFragment('#/constructor')).toMatchObject(overview)
  expect(parseFragment('#/queues/%E0%A4%A')).toMatchObject({ page: 'queues', of: '%E0%A4%A' })
})

test('empty values are omitted from a URL', () => {
  expect(fragmentOf('overview')).toBe('#/')
  expect(fragmentOf('jobs', null, { state: 'dead', kind: null, queue: '' })).toBe(
    '#/jobs?state=dead',
  )
})
