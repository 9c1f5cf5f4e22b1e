import { defineHandlers, defineJob, defineOutbox, defineStream, typed } from 'millrace'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { boardOf, openBoard } from './board.ts'
import type { TestBoard } from './board.ts'

/** Any string can be a name. */
const QUEUE = `a/b?c=d&"é"'<i>`
const charge = defineJob('__proto__', {
  queue: QUEUE,
  input: typed<{ card: string; cents: number }>(),
  retry: { failures: 1 },
  dedup: ({ card }) => card,
})
const report = defineJob('report', { input: typed<{ token: string }>() })
const later = defineJob('later')
const LATER = new Date('2100-01-01')
const orders = defineStream('orders', { data: typed<{ order: number; secret: string }>() })
const hooks = defineOutbox('hooks', {
  message: typed<{ to: string }>(),
  onDead: 'halt',
  retry: { failures: 1 },
})

let board: TestBoard
let dead = ''
let done = ''

beforeAll(async () => {
  board = await openBoard()
  const { mill } = board
  await mill.enqueue(later, undefined, { at: LATER })
  ;({ id: dead } = await mill.enqueue(charge, { card: '4111', cents: 5 }))
  ;({ id: done } = await mill.enqueue(report, { token: 't' }))
  const handlers = defineHandlers()
    .handle(charge, () => {
      throw new Error('declined by postgres://ada:pw@host/db')
    })
    .handle(report, () => undefined)
  const worker = mill.worker({ queues: ['*'] }).use(handlers)
  await worker.start()
  await Promise.all([mill.jobs.wait(dead), mill.jobs.wait(done)])
  await mill.schedule('nightly "1"', {
    every: '1h',
    kind: report,
    input: { token: 't' },
    overlap: 'allow',
  })
  await mill.publish(orders, { order: 1, secret: 's' })
  await mill.streams.read(orders)
  await worker.stop()
})
afterAll(() => board[Symbol.asyncDispose]())

test('the overview has the statistics of each queue and kind', async () => {
  const { status, json } = await board.get('api/overview')
  expect(status).toBe(200)
  expect(json).toMatchObject({
    refresh: expect.any(Number),
    nextRetryAt: null,
    nextScheduledAt: LATER.toISOString(),
    total: { dead: { value: 1, exact: true } },
    kinds: expect.arrayContaining([
      expect.objectContaining({ queue: QUEUE, kind: '__proto__', dead: { value: 1, exact: true } }),
    ]),
  })
})

test('jobs are listed by any name, without payloads', async () => {
  const query = new URLSearchParams({ queue: QUEUE, kind: '__proto__', limit: '1' })
  const { json, text } = await board.get(`api/jobs?${query.toString()}`)
  expect(json).toMatchObject({ items: [{ id: dead, queue: QUEUE, state: 'dead' }] })
  expect(text).not.toContain('4111')
  expect(text).toContain('postgres://ada:hidden@host/db')
})

test('a list continues from its cursor', { tags: ['slow'] }, async () => {
  const first = await board.get('api/jobs?limit=1')
  expect(first.json).toMatchObject({ items: [{ id: done }], next: expect.any(String) })
  const { next } = Object(first.json)
  expect((await board.get(`api/jobs?limit=1&cursor=${next}`)).json).toMatchObject({
    items: [{ id: dead }],
  })
})

test('key and text searches are accepted only in a body', { tags: ['slow'] }, async () => {
  const found = await board.post('api/jobs/query', { text: '"cents":5', kind: ['__proto__'] })
  expect(found.json).toMatchObject({ items: [{ id: dead }] })
  const rejected = await board.get('api/jobs?dedupKey=4111')
  expect(rejected.status).toBe(400)
  expect(rejected.text).toContain('POST api/jobs/query')
})

test(
  'a job has its input without secrets, its explanation and its history',
  { tags: ['slow'] },
  async () => {
    const { json } = await board.get(`api/jobs/${dead}`)
    expect(json).toMatchObject({
      job: { id: dead, input: { text: '{"card":"hidden","cents":5}' }, dedupKey: 'hidden' },
      explain: { summary: expect.stringContaining('dead') },
      journal: {
        items: [{ outcome: 'dead', error: { message: expect.stringContaining('hidden') } }],
      },
    })
  },
)

test.each<readonly [route: string, field: string]>([
  ['api/doctor', 'findings'],
  ['api/attention', 'findings'],
  ['api/queues', 'queues'],
  [`api/queues/next?queue=${encodeURIComponent(QUEUE)}`, 'jobs'],
  ['api/workers', 'workers'],
  ['api/schedules', 'schedules'],
  ['api/schedules?name=nightly%20%221%22', 'schedules'],
  ['api/streams', 'streams'],
  ['api/streams/events?stream=orders', 'events'],
  ['api/locks', 'locks'],
  ['api/outboxes', 'halted'],
])('%s returns a cached response', { tags: ['slow'] }, async (route, field) => {
  const { status, json } = await board.get(route)
  expect(status).toBe(200)
  expect(json).toMatchObject({ at: expect.any(String), refresh: expect.any(Number) })
  expect(Object(json)[field]).toBeInstanceOf(Array)
})

test('metrics are served in the Prometheus format', { tags: ['slow'] }, async () => {
  const { status, text } = await board.get('metrics')
  expect(status).toBe(200)
  expect(text).toContain('# TYPE millrace_jobs gauge')
})

test('an unchanged response is 304', { tags: ['slow'] }, async () => {
  const { headers } = await board.get('api/streams')
  const again = await board.get('api/streams', { 'if-none-match': headers.get('etag') ?? '' })
  expect(again.status).toBe(304)
  expect(again.text).toBe('')
})

test.each<readonly [route: string, body: unknown, status: number, text: string]>([
  ['api/jobs/retry', '{"ids":', 400, 'NOT_JSON'],
  ['api/jobs/retry', '[]', 400, 'NOT_JSON'],
  ['api/jobs/retry', {}, 400, 'pass either ids or filter'],
  ['api/jobs/retry', { ids: 5 }, 400, 'got 5'],
  ['api/jobs/retry', { ids: [], reason: 'x' }, 400, 'reason'],
  ['api/jobs/retry', '{"ids":[],"__proto__":{}}', 400, '__proto__'],
  ['api/jobs/retry', { filter: {} }, 400, 'INVALID_OPTION'],
  ['api/jobs/retry', { filter: { state: 'alive' } }, 400, 'alive'],
  ['api/jobs/reschedule', { ids: [], at: 'tomorrow' }, 400, 'tomorrow'],
  ['api/jobs/reschedule', { ids: [], priority: 10 }, 400, 'got 10'],
  ['api/jobs/cancel', { filter: { text: '' } }, 400, 'it is blank'],
  ['api/jobs/cancel', { filter: { state: 'pending', dedupKey: null } }, 400, 'dedupKey'],
  ['api/jobs/reschedule', { ids: [], at: '2030-02-31T00:00Z' }, 400, 'no such day'],
  ['api/queues/pause', { queue: '*' }, 400, 'not a wildcard'],
  ['api/queues/pause', {}, 400, 'queue'],
  ['api/queues/pause', { queue: ' ' }, 400, 'INVALID_NAME'],
  ['api/queues/defaults', { queue: 'mail', defaults: { attempts: 3 } }, 400, 'attempts'],
  ['api/schedules/run', { name: 'none' }, 404, 'UNKNOWN_SCHEDULE'],
  ['api/outboxes/skip', { outbox: 'hooks', id: 'none' }, 404, 'UNKNOWN_JOB'],
  ['api/overview', {}, 404, 'Send GET'],
  ['api/nothing', {}, 404, 'UNKNOWN_ROUTE'],
  ['api/jobs/retry', { ids: ['x'.repeat(1_000_001)] }, 413, 'PAYLOAD_TOO_LARGE'],
])('POST %s rejects body %#', { tags: ['slow'] }, async (route, body, status, text) => {
  const response = await board.post(route, body)
  expect(response.status).toBe(status)
  expect(response.text).toContain(text)
})

test.each<readonly [route: string, status: number, text: string]>([
  ['api/jobs?limit=many', 400, 'many'],
  ['api/jobs?state=alive', 400, 'alive'],
  ['api/jobs?page=2', 400, 'page'],
  ['api/jobs?createdAfter=2026-01-01', 400, '2030-01-31T12:00:00Z'],
  ['api/jobs?cursor=x', 400, 'cursor'],
  ['api/jobs/01MAAXFYPQ586NKXK5NBVWG699', 404, 'UNKNOWN_JOB'],
  ['api/jobs/1', 404, 'UNKNOWN_ROUTE'],
  ['api/jobs/retry', 404, 'Send POST'],
  ['assets/app.js', 404, ''],
])('GET %s is rejected', { tags: ['slow'] }, async (route, status, text) => {
  const response = await board.get(route)
  expect(response.status).toBe(status)
  expect(response.text).toContain(text)
})

test('a job is retried and cancelled by the viewer', { tags: ['slow'] }, async () => {
  const { mill } = board
  const retried = await board.post('api/jobs/retry', { ids: [dead] })
  expect(retried.json).toEqual({ matched: 1, applied: 1, next: null })
  const filter = { kind: ['__proto__'], state: ['pending'] }
  const counted = await board.post('api/jobs/cancel', { filter, dryRun: true })
  expect(counted.json).toMatchObject({ matched: 1, applied: 0 })
  await board.post('api/jobs/cancel', { filter, why: 'a test' })
  expect(await mill.jobs.get(dead)).toMatchObject({ state: 'cancelled', why: 'a test' })
})

test(
  'a copy has the exact input that was written, and no hidden one',
  { tags: ['slow'] },
  async () => {
    const { mill } = board
    const copied = await board.post('api/jobs/copy', { id: done })
    expect(await mill.jobs.get(Object(copied.json).id)).toMatchObject({ input: { token: 't' } })
    const input = '{"token":"u","n":12345678901234567890}'
    const { id } = Object((await board.post('api/jobs/copy', { id: done, input })).json)
    expect((await mill.jobs.get(id, { text: true }))?.input.text).toBe(input)
    const hidden = await board.post('api/jobs/copy', { id: done, input: '{"token":"hidden"}' })
    expect(await mill.jobs.get(Object(hidden.json).id)).toMatchObject({ input: { token: 't' } })
    expect((await board.post('api/jobs/copy', { id: done, input: '{' })).status).toBe(400)
  },
)

test('a pause is visible immediately', { tags: ['slow'] }, async () => {
  // A change does not expire a response that has been slow repeatedly.
  const fresh = boardOf(board.mill)
  await fresh.get('api/queues')
  await fresh.post('api/queues/pause', { queue: QUEUE })
  expect((await fresh.get('api/queues')).json).toMatchObject({
    queues: expect.arrayContaining([
      expect.objectContaining({ queue: QUEUE, pausedSince: expect.any(String) }),
    ]),
  })
  await board.post('api/queues/resume', { queue: QUEUE })
})

test(
  'failures are grouped, and a group is retried by the error that the viewer sees',
  { tags: ['slow'] },
  async () => {
    const { mill } = board
    const failing = defineHandlers().handle(charge, () => {
      throw new Error('declined 17 times by postgres://ada:pw@host/db')
    })
    const { id } = await mill.enqueue(charge, { card: '5222', cents: 5 })
    const worker = mill.worker({ queues: [QUEUE] }).use(failing)
    await worker.start()
    await mill.jobs.wait(id)
    await worker.stop()
    const { json } = await boardOf(mill).get('api/failures?last=1h&kind=__proto__')
    const shown = { name: 'Error', message: 'declined # times by postgres://host/<path>' }
    expect(json).toMatchObject({
      groups: expect.arrayContaining([
        expect.objectContaining({ error: { ...shown, exact: true, group: expect.any(String) } }),
      ]),
    })
    const filter = { state: ['dead'], kind: ['__proto__'], error: shown }
    expect((await board.post('api/jobs/query', filter)).json).toMatchObject({ items: [{ id }] })
    const counted = await board.post('api/jobs/retry', { filter, dryRun: true })
    expect(counted.json).toMatchObject({ matched: 1 })
  },
)

test(
  'of groups that look the same after redaction, the one that was chosen is retried',
  { tags: ['slow'] },
  async () => {
    const { mill } = board
    const send = defineJob('send', { input: typed<string>(), retry: { failures: 1 } })
    const failing = defineHandlers().handle(send, (password) => {
      throw new Error(`refused password=${password}`)
    })
    const ids = await Promise.all(['one', 'one', 'two'].map((each) => mill.enqueue(send, each)))
    const worker = mill.worker().use(failing)
    await worker.start()
    await Promise.all(ids.map(({ id }) => mill.jobs.wait(id)))
    await worker.stop()
    const { json } = await boardOf(mill).get('api/failures?kind=send')
    const shown = { name: 'Error', message: 'refused password=hidden' }
    expect(json).toMatchObject({
      groups: [
        { dead: 2, error: shown },
        { dead: 1, error: shown },
      ],
    })
    const retry = (error: unknown) =>
      board.post('api/jobs/retry', { filter: { state: ['dead'], kind: ['send'], error } })
    const [first, second] = Object(json).groups
    expect((await retry(shown)).json).toMatchObject({ error: { code: 'INVALID_OPTION' } })
    expect((await retry(second.error)).json).toMatchObject({ applied: 1 })
    expect(await mill.jobs.get(ids[2]?.id ?? '')).toMatchObject({ state: 'pending' })
    // Its example is pending by now, and the group still has its name.
    expect((await retry(second.error)).json).toMatchObject({ applied: 0 })
    expect((await retry(first.error)).json).toMatchObject({ applied: 2 })
  },
)

test('a schedule runs now', { tags: ['slow'] }, async () => {
  const { json } = await board.post('api/schedules/run', { name: 'nightly "1"' })
  const { id } = Object(json)
  expect(await board.mill.jobs.get(id)).toMatchObject({ kind: 'report' })
})

test('a halted key is skipped by the id of its message', { tags: ['slow'] }, async () => {
  const { mill } = board
  const handlers = defineHandlers().deliver(hooks, () => {
    throw new Error('410')
  })
  const { id } = await mill.send(hooks, { to: 'x' }, { key: 'ada@example.org' })
  await using worker = mill.worker().use(handlers)
  await worker.start()
  await mill.jobs.wait(id)
  // A new dashboard has no cached responses from earlier tests.
  const listed = await boardOf(mill).get('api/outboxes')
  expect(listed.json).toMatchObject({
    halted: [{ outbox: 'hooks', key: 'ada@example.org', id }],
    outboxes: [{ outbox: 'hooks', waiting: { value: 0, exact: true }, halted: { value: 1 } }],
    kinds: [{ kind: 'hooks', dead: { value: 1 } }],
  })
  const { json } = await board.post('api/outboxes/skip', { outbox: 'hooks', id })
  expect(json).toEqual({ skipped: true })
})
