import { expect, test } from 'vitest'
import { checkQuery } from '../../../src/dashboard/web/format/parameters.ts'
import { parseRoute, routeUrl } from '../../../src/dashboard/web/format/route-url.ts'

test.each(['a/b?c#d', '%', 'مرحبا', '🦄', '__proto__', ' ', 'x&y=z'])(
  'the name %j survives in a URL',
  (name) => {
    const route = parseRoute(routeUrl('queues', name, { kind: [name, name] }))
    expect(route).toMatchObject({ page: 'queues', of: name })
    expect(route.query.getAll('kind')).toEqual([name, name])
  },
)

test('a URL without a page, or with one that does not exist, is the overview', () => {
  const overview = { page: 'overview', of: null }
  expect(parseRoute('')).toMatchObject(overview)
  expect(parseRoute('?page=nothing&id=here&x=1')).toMatchObject(overview)
  expect(parseRoute('?page=constructor')).toMatchObject(overview)
})

test('empty values are omitted from a URL', () => {
  expect(routeUrl('overview')).toBe('?page=overview')
  expect(routeUrl('jobs', null, { state: 'dead', kind: null, queue: '' })).toBe(
    '?page=jobs&state=dead',
  )
})

test.each([
  ['?page=jobs&id=7&code=abc&state=xyz', []],
  ['?page=queues&id=mail&fbclid=abc', []],
  ['?ticket=abc', []],
  ['?page=jobs&state=dead&utm_source=alert&utm_medium=email', []],
  ['?page=jobs&stat=dead', ['stat=dead']],
  ['?page=schedules&text=digest', ['text=digest']],
  ['?page=queues&id=mail&last=never', ['last=never']],
])('only what may be meant as a filter is reported as ignored: %s', (url, ignored) => {
  expect(checkQuery(parseRoute(url)).ignored).toEqual(ignored)
})
