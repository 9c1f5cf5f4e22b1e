import { once } from 'node:events'
import { defineJob, RateLimited, typed } from 'millrace'
import type { Mill } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../support/collect.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'
import type { TestResponse } from './board.ts'

const sync = defineJob('sync', {
  input: typed<string>(),
  queue: 'sync',
  group: (tenant) => tenant,
  limits: { concurrency: 50, perGroup: { concurrency: 1 } },
})
const ADA = { access: () => ({ level: 'operate', by: 'ada' }) as const }
const iso = (afterMs: number): string => new Date(NOON + afterMs).toISOString()

async function hold(mill: Mill, scope: 'group' | 'queue'): Promise<void> {
  const [job] = await mill.claim({ kinds: [sync] })
  await job?.retry({ error: new RateLimited('2h', { scope }) })
}

function groupsIn({ text }: TestResponse): readonly string[] {
  const { groups }: { groups: readonly { group: string }[] } = JSON.parse(text)
  return groups.map(({ group }) => group)
}

test(
  'a queue has its declared limits beside the override, with author and reason',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const board = boardOf(t.mill, ADA)
    await t.mill.enqueueMany(sync, ['acme', 'acme'])
    await t.mill.claim({ kinds: [sync], limit: 2 })
    const limits = { concurrency: null, rate: { limit: 100, per: '1m', burst: 5 } }
    await board.post('api/queues/limit', { queue: 'sync', limits, why: 'slow partner' })
    const rate = { limit: 100, per: 60_000, burst: 5 }
    const status = {
      declared: { concurrency: 50, perGroup: { concurrency: 1 } },
      override: { concurrency: null, rate },
      overrideBy: 'ada',
      overrideWhy: 'slow partner',
      effective: { rate, perGroup: { concurrency: 1 } },
      heldUntil: null,
      running: 1,
      isWaiting: true,
      uncountedWorkers: [],
    }
    const queues = [{ queue: 'sync', limits: status }]
    expect((await board.get('api/queues')).json).toMatchObject({ queues })
    expect((await board.get('api/overview')).json).toMatchObject({ limitedQueues: queues })

    await board.post('api/queues/limit', { queue: 'sync', limits: {} })
    expect((await board.get('api/queues')).json).toMatchObject({
      queues: [{ limits: { effective: status.declared, overrideBy: null } }],
    })
  },
)

test('a group is paused, limited and resumed alone, and each change is recorded', async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill, ADA)
  await t.mill.enqueueMany(sync, ['acme', 'acme', 'bolt'])
  await hold(t.mill, 'group')
  const acme = { queue: 'sync', group: 'acme' }
  await board.post('api/queues/pause', { ...acme, why: 'unpaid' })
  await board.post('api/queues/limit', { ...acme, limits: { concurrency: 3 } })
  const list = async () => (await board.post('api/queues/groups', { queue: 'sync' })).json
  const bolt = { group: 'bolt', isPaused: false, heldUntil: null, override: null }
  expect(await list()).toMatchObject({
    groups: [
      { group: 'acme', isPaused: true, heldUntil: iso(7_200_000), override: { concurrency: 3 } },
      { ...bolt, running: 0, due: { value: 1, exact: true }, oldestDueAt: iso(0) },
    ],
    next: null,
  })
  await board.post('api/queues/resume', acme)
  expect(await list()).toMatchObject({ groups: [{ isPaused: false, heldUntil: null }, bolt] })
  expect((await board.get('api/queues/decisions?queue=sync')).json).toMatchObject({
    decisions: [
      { what: 'resume-queue', group: 'acme', by: 'ada' },
      { what: 'set-queue', group: 'acme', by: 'ada' },
      { what: 'pause-queue', group: 'acme', by: 'ada', why: 'unpaid' },
      { what: 'set-queue', why: 'declared limits: concurrency 50, perGroup.concurrency 1' },
    ],
  })
})

test('groups are listed a page at a time, from any name on', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  const names = ['\u0001', 'a', 'a\u0001', 'a b', 'ab', 'aü', 'b', '\uD7FF', '\uE000', '😀']
  await t.mill.enqueueMany(sync, names)
  const list = (query: object) => board.post('api/queues/groups', { queue: 'sync', ...query })
  const first = await list({ limit: 6 })
  const { next }: { next: string } = JSON.parse(first.text)
  expect([...groupsIn(first), ...groupsIn(await list({ cursor: next }))]).toEqual(names)
  for (const [at, from] of names.entries())
    expect(groupsIn(await list({ from }))).toEqual(names.slice(at))
  expect(groupsIn(await list({ from: 'aa', limit: 1 }))).toEqual(['ab'])
})

test('bad input gets the value and the fix, and changes nothing', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  const { id } = await t.mill.enqueue(sync, 'acme')
  const plain = await t.mill.enqueue(defineJob('plain', { queue: 'sync' }))
  for (const [route, body, message] of [
    ['limit', {}, /required.*\{\}/],
    ['limit', { limits: { concurrency: 0 } }, /queues\.pause/],
    ['limit', { limits: { rate: { limit: 5, per: 60 } } }, /write '60s'/],
    ['limit', { limits: { perGroup: {} }, group: 'acme' }, /applies to all groups/],
    ['limit', { limits: { concurrency: 1 }, group: null }, /whole queue/],
    ['pause', { group: null }, /whole queue/],
    ['pause', { groupOf: null }, /whole queue/],
    ['pause', { group: '' }, /empty/],
    ['pause', { group: 7 }, /string/],
    ['pause', { group: 'a\u001Fb' }, /U\+001F/],
    ['pause', { group: 'acme', groupOf: id }, /either/],
    ['pause', { groupOf: plain.id }, /has a group/],
    ['pause', { groupOf: id, queue: 'other' }, /in this queue/],
    ['defaults', { group: 'acme' }, /no such parameter/],
    ['groups', { cursor: '' }, /`next` of a page/],
    ['groups', { from: 'a\u0000' }, /U\+0000/],
    ['groups', { limit: 201 }, /0 to 200/],
  ] as const) {
    const { status, json } = await board.post(`api/queues/${route}`, { queue: 'sync', ...body })
    expect([body, status, json]).toMatchObject([
      body,
      400,
      { error: { message: expect.stringMatching(message) } },
    ])
  }
  expect(await collect(t.mill.decisions.list())).toEqual([])
})

test(
  'a read-only viewer and a page of another site change no limit and no group',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const viewer = boardOf(t.mill, { access: () => 'view', payloads: 'view' })
    const operator = boardOf(t.mill)
    const crossSite = { 'sec-fetch-site': 'cross-site' }
    const acme = { queue: 'sync', group: 'acme' }
    for (const [route, body] of [
      ['api/queues/limit', { queue: 'sync', limits: { concurrency: 1 } }],
      ['api/queues/pause', acme],
      ['api/queues/resume', acme],
    ] as const) {
      expect((await viewer.post(route, body)).text).toContain('READ_ONLY')
      expect((await operator.post(route, body, crossSite)).text).toContain('CROSS_SITE')
    }
    expect(await collect(t.mill.decisions.list())).toEqual([])
    expect((await viewer.post('api/queues/groups', { queue: 'sync' })).status).toBe(200)
    expect((await viewer.post('api/queues/groups', { queue: 'sync' }, crossSite)).status).toBe(403)
  },
)

test('lists and bulk changes with a group touch only that group', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  await t.mill.enqueueMany(sync, ['acme', 'acme2', 'bolt'])
  for (const job of await t.mill.claim({ kinds: [sync], limit: 3 })) await job.fail(new Error('no'))
  const group = ['acme']
  const states = async () =>
    Object.fromEntries((await collect(t.mill.jobs.list({}))).map((job) => [job.group, job.state]))
  for (const filter of [{ group }, { group, state: ['dead'] }, { group, queue: ['sync'] }])
    expect((await board.post('api/jobs/query', filter)).json).toMatchObject({
      items: [{ group: 'acme' }],
    })
  await board.post('api/jobs/retry', { filter: { group, state: ['dead'] } })
  expect(await states()).toEqual({ acme: 'pending', acme2: 'dead', bolt: 'dead' })
  await board.post('api/jobs/retry', { filter: { queue: ['sync'] } })
  await board.post('api/jobs/cancel', { filter: { group } })
  for (const none of [null, '', [], ['']])
    await board.post('api/jobs/cancel', { filter: { queue: ['sync'], group: none } })
  expect(await states()).toEqual({ acme: 'cancelled', acme2: 'pending', bolt: 'pending' })
  expect((await board.get('api/jobs?group=acme')).text).toContain('POST api/jobs/query')
})

test.each<readonly [cause: string, prepare: (mill: Mill) => Promise<unknown>, reason: object]>([
  [
    'the concurrency of its group',
    (mill) => mill.claim({ kinds: [sync] }),
    { limit: 'concurrency', ofGroup: true, text: 'Its group is at its limit: 1 of 1 are running.' },
  ],
  [
    'the rate of its queue',
    async (mill) => {
      await mill.queues.limit('sync', { rate: { limit: 1, per: '1m', burst: 1 } })
      await mill.claim({ kinds: [sync] })
    },
    {
      limit: 'rate',
      text: `Its queue is at its rate limit: the next job may start at ${iso(60_000)}.`,
    },
  ],
  [
    'a hold of its group',
    (mill) => hold(mill, 'group'),
    {
      limit: 'hold',
      ofGroup: true,
      text: expect.stringContaining(`Its group is on hold until ${iso(7_200_000)}`),
    },
  ],
  [
    'a hold of its queue',
    (mill) => hold(mill, 'queue'),
    { limit: 'hold', text: expect.stringContaining('Its queue is on hold') },
  ],
  [
    'the pause of its group',
    (mill) => mill.queues.pause('sync', { group: 'acme' }),
    { code: 'queue-paused', ofGroup: true, text: `Its group has been paused since ${iso(0)}.` },
  ],
])('the page of a job names %s', { tags: ['slow'] }, async (_cause, prepare, reason) => {
  await using t = await manualSetup()
  await t.mill.enqueue(sync, 'acme')
  const { id } = await t.mill.enqueue(sync, 'acme')
  await prepare(t.mill)
  expect((await boardOf(t.mill).get(`api/jobs/${id}`)).json).toMatchObject({
    job: { group: 'acme' },
    explain: { reasons: expect.arrayContaining([expect.objectContaining(reason)]) },
  })
})

test(
  'only a viewer who may see payloads sees the name of a group',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { mill, clock } = t
    const group = '-"grace" $& \n@example.org'
    const flow = defineJob('flow', { queue: 'flows' })
    await mill.enqueue(sync, group)
    await hold(mill, 'group')
    const { id } = await mill.enqueue(sync, group)
    await mill.schedule('nightly', { every: '1d', kind: sync, input: group })
    await mill.schedules.runNow('nightly')
    await mill.queues.pause('sync', { group })
    await mill.enqueue(defineJob('plain', { queue: 'plain' }), undefined, { group })
    const parent = await mill.enqueue(flow, undefined, { group })
    clock.advance(3_601_000)
    let isRunning = false
    const child = defineJob('child', { queue: 'flows', group })
    const worker = mill
      .worker({ queues: ['flows'] })
      .handle(flow, (_input, run) => run.call(child, undefined))
      .handle(child, async (_input, { signal }) => {
        isRunning = true
        await once(signal, 'abort')
      })
    await worker.start()
    await until(() => isRunning)

    // One dashboard for both viewers, since they share its cache.
    const board = boardOf(mill, {
      access: ({ headers }) => (headers.has('x-admin') ? 'operate' : 'view'),
    })
    const routes = [
      'overview',
      'doctor',
      'jobs',
      `jobs/${id}`,
      `jobs/${parent.id}/children`,
      'workers',
      'schedules',
      'queues/next?queue=plain',
      'queues/decisions?queue=sync',
    ]
    for (const route of routes) {
      const shown = await board.get(`api/${route}`, { 'x-admin': '1' })
      const hidden = await board.get(`api/${route}`)
      expect([route, shown.text]).toEqual([route, expect.stringContaining('grace')])
      expect([route, hidden.status, hidden.text]).toEqual([
        route,
        200,
        expect.not.stringContaining('grace'),
      ])
      expect(shown.text).not.toContain('\\u001f')
    }
    expect((await board.get(`api/jobs/${id}`)).json).toMatchObject({ job: { group: null } })
    expect((await board.post('api/queues/groups', { queue: 'sync' })).text).toContain('NO_PAYLOADS')
    expect((await board.post('api/jobs/query', { group })).text).toContain('NO_PAYLOADS')
    await worker.stop({ grace: 0 })
  },
)

test(
  'an operator who may not see a group resumes it by one of its jobs',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(sync, 'acme')
    await t.mill.queues.pause('sync', { group: 'acme' })
    await t.mill.queues.pause('sync')
    await boardOf(t.mill, { payloads: 'never' }).post('api/queues/resume', {
      queue: 'sync',
      groupOf: id,
    })
    expect(await collect(t.mill.queues.groups('sync'))).toMatchObject([{ paused: false }])
    expect(await t.mill.queues.list()).toMatchObject([{ paused: true }])
  },
)

test(
  'the binding limit names its group only to a viewer who may see payloads',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(sync, ['bolt', 'bolt', 'bolt'])
    await hold(t.mill, 'group')
    await t.mill.enqueue(sync, 'acme')
    const [board, viewer] = [boardOf(t.mill), boardOf(t.mill, { access: () => 'view' })]
    const path = 'api/queues/backlog?queue=sync'
    const backlog = { due: 3, limit: 'hold', group: 'bolt', drainsAt: iso(7_200_000) }
    expect((await board.get(path)).json).toMatchObject({ backlog })
    expect((await viewer.get(path)).json).toMatchObject({ backlog: { ...backlog, group: null } })
    const groups = await board.post('api/queues/groups', { queue: 'sync', order: 'backlog' })
    expect(groupsIn(groups)).toEqual(['bolt', 'acme'])
  },
)

test('the row of a retrying job has its error, without secrets', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(sync, 'acme')
  const [job] = await t.mill.claim({ kinds: [sync] })
  await job?.retry({ error: new Error('refused password=hunter2') })
  const { text } = await boardOf(t.mill).get('api/jobs')
  expect(text).toContain('refused password=')
  expect(text).not.toContain('hunter2')
})
