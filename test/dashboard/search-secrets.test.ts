// @module-tag slow
import { defineJob, typed } from 'millrace'
import { hideSecrets } from 'millrace/dashboard'
import type { DashboardOptions } from 'millrace/dashboard'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { boardOf } from './board.ts'
import { setup, manualSetup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'

type Redact = DashboardOptions<unknown>['redact']

const signUp = defineJob('sign-up', { input: typed<unknown>(), retry: { failures: 1 } })
const patient = defineJob('patient', { input: typed<unknown>(), retry: { failures: 1 } })

const INPUT = {
  plan: 'Basic monthly',
  maxTokens: 1024,
  status: 'hidden',
  password: 'hunter2',
  pin: 9713,
  credentials: { user: 'root', keys: ['k-one'] },
  url: 'https://files.test/report?sig=s3cr3t&page=2',
  email: 'ada@example.org',
  phone: '555-0100',
}

const REDACT: Readonly<Record<string, Redact>> = {
  default: undefined,
  custom(value, { kind, part }) {
    if (kind === 'patient') return 'REDACTED'
    if (part !== 'input') return hideSecrets(value)
    const { phone: _phone, ...rest } = Object(hideSecrets(value))
    return { ...rest, email: 'a**@*******.***' }
  },
  throwing() {
    throw new Error('unexpected input')
  },
}

let open: Setup

beforeAll(async () => {
  open = await setup()
  const { mill } = open
  await mill.enqueueMany(signUp, [INPUT, INPUT, INPUT])
  await mill.enqueue(patient, { name: 'Grace' }, { dedup: 'patient:grace' })
  await mill.enqueue(signUp, { token: 'tok-77', n: 1 }, { dedup: 'reset:tok-77' })
  await mill.enqueue(signUp, { token: 'tok-88', n: 2 }, { dedup: 'reset:2' })
  const [login] = await mill.claim({ kinds: [signUp], limit: 1 })
  await login?.fail(new Error('refused by postgres://ada:swordfish@host/db'))
  const [lookup] = await mill.claim({ kinds: [patient] })
  await lookup?.fail(Object.assign(new Error('no record of Grace'), { code: 'WARD_C' }))
})
afterAll(() => open.close())

/** All that a viewer can learn from a filter, without the echo of the search. */
async function observe(redact: string, filter: object): Promise<readonly unknown[]> {
  const board = boardOf(open.mill, { redact: REDACT[redact] })
  const responses = [
    await board.post('api/jobs/query', { ...filter, limit: 1 }),
    await board.post('api/jobs/query', { ...filter, state: ['dead'] }),
    await board.post('api/jobs/cancel', { filter, dryRun: true }),
    await board.post('api/jobs/retry', { filter, dryRun: true }),
    await board.post('api/jobs/retry', { filter }),
  ]
  return responses.map(({ status, json }) => ({
    status,
    ...Object(json),
    search: undefined,
    countedAt: undefined,
  }))
}

const error = (message: string) => ({ error: { name: 'Error', message } })

test.each<readonly [redact: string, field: string, right: string, wrong: string]>([
  ['default', 'search', 'hunter2', 'hunter3'],
  ['default', 'search', 'password=hunter2', 'password=hunter3'],
  ['default', 'search', '"pin": 9713', '"pin": 9714'],
  ['default', 'search', 'credentials.user=root', 'credentials.user=boot'],
  ['default', 'search', '"keys": ["k-one"]', '"keys": ["k-two"]'],
  ['default', 'search', 'text: sig=s3', 'text: sig=s4'],
  ['default', 'text', 'hunter', 'hinter'],
  // The start of the placeholder, and the type of the value.
  ['default', 'text', '"password":"h', '"password":"i'],
  ['default', 'text', '"password":"', '"pin":"'],
  ['default', 'text', '"credentials":{', '"credentials":['],
  [
    'default',
    'error',
    'refused by postgres://ada:swordfish@host/db',
    'refused by postgres://ada:catfish@host/db',
  ],
  ['default', 'search', 'reset:tok-77', 'reset:tok-78'],
  ['custom', 'search', 'patient:grace', 'patient:alice'],
  ['custom', 'search', 'email=ada@example.org', 'email=eve@example.org'],
  ['custom', 'search', '555-0100', '555-0101'],
  ['custom', 'search', 'name=Grace', 'name=Alice'],
  ['custom', 'search', 'hunter2', 'hunter3'],
  ['custom', 'text', '"email":"a', '"email":"b'],
  ['custom', 'error', 'no record of Grace', 'no record of Alice'],
  [
    'custom',
    'error',
    'refused by postgres://ada:swordfish@host/db',
    'refused by postgres://ada:catfish@host/db',
  ],
  ['throwing', 'search', 'hunter2', 'hunter3'],
])(
  'with the %s redact, the %s %j gets the responses of %j',
  async (redact, field, right, wrong) => {
    const filterOf = (guess: string): object =>
      field === 'error' ? error(guess) : { [field]: guess }
    const seen = await observe(redact, filterOf(right))
    expect(seen).toEqual(await observe(redact, filterOf(wrong)))
    expect(seen).toMatchObject([
      { items: [] },
      { items: [] },
      { matched: 0 },
      { matched: 0 },
      { applied: 0 },
    ])
  },
)

test('the code of an error cannot be guessed either', async () => {
  const shown = { name: 'Error', message: 'REDACTED' }
  const right = await observe('custom', { error: { ...shown, code: 'WARD_C' } })
  expect(right).toEqual(await observe('custom', { error: { ...shown, code: 'WARD_D' } }))
})

test.each<readonly [redact: string, filter: object, jobs: number]>([
  ['default', { search: 'Basic monthly' }, 3],
  ['default', { search: 'maxTokens=1024' }, 3],
  ['default', { search: 'status=hidden' }, 3],
  ['default', { search: 'files.test/report' }, 3],
  ['default', { search: '&page=2' }, 3],
  ['default', { search: JSON.stringify(hideSecrets(INPUT), null, 2) }, 3],
  ['default', { text: '"maxTokens":1024,"status"' }, 3],
  ['default', { search: 'name=Grace' }, 1],
  ['default', { search: 'reset:2' }, 1],
  ['default', { dedupKey: 'patient:grace' }, 1],
  ['default', error('no record of Grace'), 1],
  ['default', error('refused by postgres://host/<path>'), 1],
  ['custom', { search: '"plan": "Basic monthly"' }, 3],
  ['custom', { text: 'files.test' }, 3],
  ['custom', error('REDACTED'), 1],
  ['custom', error('refused by postgres://host/<path>'), 1],
])('with the %s redact, what the viewer sees is found: %j', async (redact, filter, jobs) => {
  const { json } = await boardOf(open.mill, { redact: REDACT[redact] }).post(
    'api/jobs/query',
    filter,
  )
  expect(Object(json).items).toHaveLength(jobs)
})

test.each<readonly [redact: string, shown: readonly string[], hidden: readonly string[]]>([
  [
    'default',
    ['Basic monthly', '1024', 'files.test', 'Grace', 'reset:2'],
    ['hunter2', '9713', 'root', 's3cr3t', 'tok-'],
  ],
  ['custom', ['Basic monthly', 'REDACTED'], ['hunter2', 'Grace', 'grace', 'ada@', '555-0100']],
])('previews obey the %s redact', async (redact, shown, hidden) => {
  const { text } = await boardOf(open.mill, { redact: REDACT[redact] }).get('api/jobs')
  expect([...shown, ...hidden].filter((each) => text.includes(each))).toEqual(shown)
})

test('a preview has no part of a secret that is cut off', async () => {
  await using fixture = await manualSetup()
  const board = boardOf(fixture.mill)
  const long = 'k3y'.repeat(20_000)
  await board.mill.enqueueMany(signUp, [
    { orderId: 1, password: long },
    { orderId: 2, credentials: { user: 'k3y', more: long } },
    { orderId: 3, url: `postgres://ada:${long}@host` },
    { orderId: 4, url: `postgres://ada:${long.slice(0, 300)}@host` },
  ])
  const { text } = await board.get('api/jobs')
  expect(text.match(/orderId/g)).toHaveLength(4)
  expect(text).not.toContain('k3y')
})

test('pages end at the same jobs however many hidden values a guess matches', async () => {
  await using fixture = await manualSetup()
  const board = boardOf(fixture.mill)
  const inputs = Array.from({ length: 2_600 }, (_each, at) => ({
    password: 'aaa',
    note: at % 500 === 0 ? 'aaa bbb' : '',
  }))
  await board.mill.enqueueMany(signUp, inputs)
  async function walk(search: string): Promise<readonly unknown[]> {
    const pages: unknown[] = []
    let cursor: unknown = null
    do {
      const { json } = await board.post('api/jobs/query', { search, cursor, limit: 2 })
      pages.push({ ...Object(json), search: undefined })
      cursor = Object(json).next
    } while (cursor !== null)
    return pages
  }
  const pages = await walk('aaa')
  expect(pages).toHaveLength(3)
  expect(pages).toEqual(await walk('bbb'))
})
