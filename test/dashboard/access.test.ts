import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Access } from 'millrace/dashboard'
import { dashboard } from 'millrace/dashboard'
import { boardOf, openBoard } from './board.ts'
import type { TestBoard } from './board.ts'

let open: TestBoard

beforeAll(async () => {
  open = await openBoard()
})
afterAll(() => open[Symbol.asyncDispose]())

const READ = 'api/session'
const CHANGE = 'api/jobs/retry'

test.each<readonly [what: string, access: () => unknown, reads: number, changes: number]>([
  ['none', () => 'none', 403, 403],
  ['view', () => 'view', 200, 403],
  ['operate', () => 'operate', 200, 200],
  ['a name that may view', () => ({ level: 'view', by: 'ada' }), 200, 403],
  ['a name that may operate', () => ({ level: 'operate', by: 'ada' }), 200, 200],
  ['a promise', async () => 'view', 200, 403],
  ['nothing', () => undefined, 403, 403],
  ['true', () => true, 403, 403],
  ['an unknown string', () => 'admin', 403, 403],
  ['a name that is missing', () => ({ level: 'operate', by: undefined }), 403, 403],
  ['a level that does not exist', () => ({ level: 'none', by: 'ada' }), 403, 403],
  ['a response', () => new Response(null, { status: 401 }), 401, 401],
  [
    'an error',
    () => {
      throw new Error('no session')
    },
    403,
    403,
  ],
  ['a promise that rejects', () => Promise.reject(new Error('no session')), 403, 403],
])('access returns %s', async (_what, access, reads, changes) => {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- applications in JavaScript can return anything
  const board = boardOf(open.mill, { access: access as () => Access })
  expect((await board.get(READ)).status).toBe(reads)
  expect((await board.get('')).status).toBe(reads)
  expect((await board.post(CHANGE, { ids: [] })).status).toBe(changes)
  expect((await board.get('api/health')).status).toBe(200)
})

test.each<readonly [what: string, headers: Readonly<Record<string, string>>, status: number]>([
  ['a script without a browser', {}, 200],
  ['the page itself', { 'sec-fetch-site': 'same-origin', origin: 'http://dashboard.test' }, 200],
  ['a page of the same site, another host', { 'sec-fetch-site': 'same-site' }, 403],
  ['another site', { 'sec-fetch-site': 'cross-site', origin: 'http://dashboard.test' }, 403],
  ['a URL that was typed in', { 'sec-fetch-site': 'none' }, 403],
  ['the page, on plain HTTP', { origin: 'http://dashboard.test' }, 200],
  ['another site, on plain HTTP', { origin: 'http://evil.test' }, 403],
  ['another port, on plain HTTP', { origin: 'http://dashboard.test:81' }, 403],
  ['a sandboxed page', { origin: 'null' }, 403],
  [
    'a proxy that changes the host',
    { origin: 'https://jobs.example', 'x-forwarded-host': 'jobs.example' },
    200,
  ],
  ['a form', { 'content-type': 'application/x-www-form-urlencoded' }, 403],
  ['plain text', { 'content-type': 'text/plain;application/json' }, 403],
  ['JSON with a charset', { 'content-type': 'application/json; charset=utf-8' }, 200],
])('a change from %s', async (_what, headers, status) => {
  const response = await open.post(CHANGE, { ids: [] }, headers)
  expect(response.status).toBe(status)
  expect(response.text.includes('"CROSS_SITE"')).toBe(status === 403)
})

test('the access option is required, and the error shows an example', () => {
  // @ts-expect-error -- it is required
  expect(() => dashboard(open.mill, {})).toThrow(/access: \(request, context\) =>/)
})

test.each<readonly [options: object, message: RegExp]>([
  [{ acess: () => 'view' }, /no such option.*access/],
  [{ title: 5 }, /"title" got 5/],
  [{ payloads: 'all' }, /view, operate, never/],
  [{ redact: true }, /"redact" got true/],
  [{ targets: { mail: '5 parsecs' } }, /5 parsecs/],
  [{ targets: { mail: 0 } }, /targets.mail/],
  [{ links: { trace: 'javascript:alert(1)' } }, /links.trace.*https/],
  [{ links: { traces: 'https://x.example' } }, /no such option.*trace, logs/],
])('the option %o is rejected', (options, message) => {
  expect(() => dashboard(open.mill, { access: () => 'view', ...options })).toThrow(message)
})

test('anything other than a client is rejected, without showing its password', () => {
  // @ts-expect-error -- a URL is not a client
  expect(() => dashboard('postgres://ada:pw@host/db', { access: () => 'view' })).toThrow(
    /^option "mill" got "string": pass the client that open\(\) returned/,
  )
})
