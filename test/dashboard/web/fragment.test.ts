import { expect, test } from 'vitest'
import { fragmentOf, readFragment } from '../../../src/dashboard/web/format/fragment.ts'

test.each(['a/b?c#d', '%', 'مرحبا', '🦄', '__proto__', ' ', 'x&y=z'])(
  'the name %j survives in a URL',
  (name) => {
    const place = readFragment(fragmentOf('queues', name, { kind: [name, name] }))
    expect(place).toMatchObject({ page: 'queues', of: name })
    expect(place.query.getAll('kind')).toEqual([name, name])
  },
)

test('a URL without a page, or with one that does not exist, is the overview', () => {
  const overview = { page: 'overview', of: null }
  expect(readFragment('')).toMatchObject(overview)
  expect(readFragment('#/')).toMatchObject(overview)
  expect(readFragment('#/nothing/here?x=1')).toMatchObject(overview)
  expect(readFragment('#/constructor')).toMatchObject(overview)
  expect(readFragment('#/queues/%E0%A4%A')).toMatchObject({ page: 'queues', of: '%E0%A4%A' })
})

test('empty values are omitted from a URL', () => {
  expect(fragmentOf('overview')).toBe('#/')
  expect(fragmentOf('jobs', null, { state: 'dead', kind: null, queue: '' })).toBe(
    '#/jobs?state=dead',
  )
})
