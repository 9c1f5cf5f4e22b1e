import { randomBytes } from 'node:crypto'
import { defineJob, JsonText, typed } from 'millrace'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { JobsResponse } from '../../src/dashboard/api-types/jobs.ts'
import { boardOf } from './board.ts'
import { setup, manualSetup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'

const sync = defineJob('sync', { input: typed<unknown>() })
const UUID = '3f2b8c1e-9a4d-4e6f-8b7a-0c1d2e3f4a5b'
const ULID = '01KD5ZM0G4T8Q3V6W9X2Y5Z7AB'

/** Stored inputs, by the keys of their jobs. */
const INPUTS: Readonly<Record<string, string>> = {
  seven: '{"customerId":7,"name":"Ada Lovelace"}',
  seventy: '{"customerId":70,"name":"Grace"}',
  long: '{"customerId":712,"otherCustomerId":7}',
  string: '{"customerId":"7"}',
  nested: '{"order":{"customer":{"customerId":7},"total":19.90}}',
  spaced: '{ "customerId" :\n  7 }',
  items: '{"items":[{"sku":"a-1","n":2},{"sku":"b-2","n":1}],"tags":["vip","eu"],"none":[]}',
  big: '{"account":9007199254740993}',
  rounded: '{"account":9007199254740992}',
  escaped: String.raw`{"city":"M\u00fcnchen","url":"https:\/\/a.test\/?orderId=1"}`,
  plain: String.raw`{"city":"München","say":"\"hi\" C:\\dir 100%","ok":true,"gone":null}`,
  unreadable: String.raw`{"bad":"\u0000\ud800","orderId":4711}`,
  ids: `{"user":"${UUID}","order":"${ULID}","blob":"YWRh=="}`,
  login: '{"orderId":8,"password":"hunter2"}',
  large: JSON.stringify({ text: 'x'.repeat(100_000), orderId: 4711 }),
  'tenant=9': '1',
}

let fixture: Setup
let board: ReturnType<typeof boardOf>
const ids = new Map<string, string>()

beforeAll(async () => {
  fixture = await setup()
  board = boardOf(fixture.mill)
  for (const [dedup, text] of Object.entries(INPUTS)) {
    ids.set(dedup, (await board.mill.enqueue(sync, new JsonText(text), { dedup })).id)
  }
})
afterAll(() => fixture.close())

async function query(body: object, from = boardOf(board.mill)): Promise<JobsResponse> {
  const { json, status } = await from.post('api/jobs/query', { order: 'oldest', ...body })
  expect({ status, json }).toMatchObject({ status: 200 })
  return Object(json)
}

const keysOf = ({ items }: JobsResponse): string => items.map(({ dedupKey }) => dedupKey).join(' ')

test.each([
  ['customerId=7', 'field', 'seven string nested spaced'],
  ['  customerId = "7",\r\n', 'field', 'seven string nested spaced'],
  ['customer.customerId=7', 'field', 'nested'],
  ['order.customerId=7', 'field', ''],
  ['customerId=7 name=Ada Lovelace', 'field', 'seven'],
  ['name=Ada', 'field', ''],
  ['items[0].sku=b-2', 'field', 'items'],
  ['tags=eu', 'field', 'items'],
  ['total=19.9', 'field', 'nested'],
  ['total=19.900', 'field', 'nested'],
  ['customerId=70.00', 'field', 'seventy'],
  ['ok=true gone=null', 'field', 'plain'],
  ['account=9007199254740993', 'field', 'big'],
  ['city=München', 'field', 'escaped plain'],
  ['url=https://a.test/?orderId=1', 'field', 'escaped'],
  ['orderId=4711', 'field', 'unreadable large'],
  ['orderId: 4711', 'field', 'unreadable large'],
  [`user=${UUID.toUpperCase()}`, 'field', 'ids'],
  ['tenant=9', 'field', 'tenant=9'],
  ['"customerId": 7', 'json', 'seven nested spaced'],
  ['"customerId":7,', 'json', 'seven nested spaced'],
  ['\u200B“customerId”:\u00A07', 'json', 'seven nested spaced'],
  ['"customerId": "7"', 'json', 'string'],
  ['{\r\n  "name": "Ada Lovelace",\r\n  "customerId": 7\r\n},', 'json', 'seven'],
  ['"customer": { "customerId": 7 }', 'json', 'nested'],
  ['{ "sku": "a-1", "n": 2 }', 'json', 'items'],
  ['{ "sku": "a-1", "n": 1 }', 'json', ''],
  ['"tags": ["eu"], "none": []', 'json', 'items'],
  ['"account": 9007199254740992', 'json', 'rounded'],
  ['{ "orderId": 8, "password": "hidden" }', 'json', 'login'],
  ['seventy', 'text', 'seventy'],
  ['sevent', 'text', ''],
  ['Lovelace', 'text', 'seven'],
  ["'Ada Love'", 'text', 'seven'],
  ['"orderId=1"', 'text', 'escaped'],
  ['"hi" C:\\dir', 'text', 'plain'],
  ['100%', 'text', 'plain'],
  ['YWRh==', 'text', 'ids'],
  ['{}', 'text', ''],
  [UUID.toUpperCase(), 'text', 'ids'],
  [ULID, 'id', ''],
  [`text: ${ULID.toLowerCase()}`, 'text', 'ids'],
])(
  'the search %j is read as %s, and a bulk action selects what it shows',
  { tags: ['slow'] },
  async (search, type, keys) => {
    const page = await query({ search })
    expect([page.search?.type, keysOf(page)]).toEqual([type, keys])
    const { json } = await board.post('api/jobs/cancel', { filter: { search }, dryRun: true })
    expect(json).toMatchObject({ matched: page.items.length })
  },
)

test(
  'ids are found however they were pasted, also by a viewer who may not see payloads',
  { tags: ['slow'] },
  async () => {
    const [one = '', other = ''] = ids.values()
    const viewer = boardOf(board.mill, { access: () => 'view' })
    for (const search of [` ${one.toLowerCase()}\r\n`, `"${one}",`, `\`${one}\``]) {
      expect((await query({ search }, viewer)).items).toMatchObject([
        { id: one, dedupKey: null, preview: null },
      ])
    }
    expect(keysOf(await query({ search: `${one}\r\n${other}` }))).toBe('seven seventy')
    expect((await viewer.post('api/jobs/query', { search: 'seven' })).status).toBe(403)
  },
)

test('the filter text is a substring, unless it is JSON as the page prints it', async () => {
  expect(keysOf(await query({ text: '"customerId":7' }))).toBe('seven seventy long nested')
  expect(keysOf(await query({ text: '"customerId": 7' }))).toBe('seven nested spaced')
})

test(
  'a search combines with the other filters, and has pages in both orders',
  { tags: ['slow'] },
  async () => {
    const search = 'customerId=7'
    expect(keysOf(await query({ search, state: ['dead'] }))).toBe('')
    expect(keysOf(await query({ search, state: ['due'], text: 'Ada' }))).toBe('seven')
    expect(keysOf(await query({ search, kind: ['sync'], dedupKey: 'nested' }))).toBe('nested')
    expect(keysOf(await query({ search, schedule: 'nightly' }))).toBe('')
    expect(keysOf(await query({ search, parent: ULID }))).toBe('')
    const first = await query({ search, limit: 2 })
    expect([keysOf(first), first.looked?.count]).toEqual(['seven string', 4])
    const second = await query({ search, limit: 2, cursor: first.next })
    expect([keysOf(second), second.next, second.looked?.count]).toEqual(['nested spaced', null, 12])
    expect(keysOf(await query({ search, limit: 3, order: 'newest' }))).toBe('spaced nested string')
  },
)

test.each([
  [{ search: ' \r\n' }, 'it is blank'],
  [{ search: '""' }, 'it is blank'],
  [{ search: 'a\u0000' }, 'U+0000'],
  [{ search: 'x'.repeat(20_001) }, 'over 20000 characters'],
  [{ search: '['.repeat(200) + ']'.repeat(200) }, 'levels deep'],
  [{ search: 7 }, 'a single string'],
  [{ limit: 0 }, 'an integer from 1 to 200'],
])('an invalid query is rejected: %#', { tags: ['slow'] }, async (body, message) => {
  const { status, text } = await board.post('api/jobs/query', body)
  expect([status, text]).toEqual([400, expect.stringContaining(message)])
})

test(
  'a search is not accepted in a URL, and neither is a limit of 0',
  { tags: ['slow'] },
  async () => {
    expect((await board.get('api/jobs?search=ada')).text).toContain('URLs end up in logs')
    expect((await board.get('api/jobs?limit=0')).text).toContain('an integer from 1 to 200')
  },
)

test(
  'a row has one line of its input, and only the start of a large one',
  { tags: ['slow'] },
  async () => {
    const previewOf = async (dedupKey: string, from = boardOf(board.mill)) =>
      (await query({ dedupKey }, from)).items[0]?.preview
    expect(await previewOf('spaced')).toBe('{"customerId":7}')
    expect(await previewOf('large')).toBe('{"text":…')
    expect(await previewOf('large', boardOf(board.mill, { redact: (value) => value }))).toBe('…')
    expect((await board.get('api/queues/next?queue=default')).text).toContain('Lovelace')
  },
)

test(
  'a search goes on over many windows and large inputs, and misses no job',
  { tags: ['slow'] },
  async () => {
    await using other = await manualSetup()
    const large = randomBytes(150_000).toString('base64')
    const inputs = Array.from({ length: 2_500 }, (_each, at) => ({
      customerId: at % 100,
      ...(at % 150 === 7 && { large }),
    }))
    await other.mill.enqueueMany(sync, inputs)
    const from = boardOf(other.mill)
    const search = 'customerId=7'
    for (const filter of [{ search }, { search, state: ['pending'], order: 'newest' }]) {
      const first = await query({ ...filter, limit: 22 }, from)
      const rest = await query({ ...filter, cursor: first.next }, from)
      expect([first.items.length, rest.items.length, rest.next]).toEqual([22, 3, null])
      expect((first.looked?.count ?? 0) + (rest.looked?.count ?? 0)).toBe(2_500)
    }
    expect((await from.post('api/jobs/cancel', { filter: { search } })).json).toMatchObject({
      applied: 25,
    })
    expect(
      (await query({ state: ['completed', 'cancelled'], kind: ['sync'] }, from)).items,
    ).toHaveLength(25)
  },
)
