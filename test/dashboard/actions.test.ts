import { defineJob, typed } from 'millrace'
import type { HookInput, Mill } from 'millrace'
import { expect, test } from 'vitest'
import { z } from 'zod'
import type { AuditResponse } from '../../src/dashboard/api-types/actions.ts'
import type { ChangeResponse } from '../../src/dashboard/api-types/jobs.ts'
import { collect } from '../support/collect.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { startFlow, untilSuspended } from '../workflows/flows.ts'
import { boardOf } from './board.ts'
import type { TestResponse } from './board.ts'

const SLOW = { tags: ['slow'] }
const ID = '01KD5ZM0G4T8Q3V6W9X2Y5Z7AB'
const mail = defineJob('mail', { input: typed<{ to: string }>(), queue: 'mail' })

function mails(count: number, to = 'ada@example.org'): readonly { to: string }[] {
  return Array.from({ length: count }, () => ({ to }))
}

function asAda(mill: Mill): ReturnType<typeof boardOf> {
  return boardOf(mill, { access: () => ({ level: 'operate', by: 'ada' }), allowDelete: true })
}

function jsonOf<T = ChangeResponse>({ status, text }: TestResponse): T {
  expect({ status, text }).toMatchObject({ status: 200 })
  return JSON.parse(text)
}

async function auditOf(mill: Mill): Promise<AuditResponse['decisions']> {
  return jsonOf<AuditResponse>(await boardOf(mill).get('api/decisions')).decisions
}

const CHANGES: readonly (readonly [route: string, body: object])[] = [
  ['jobs/enqueue', { kind: 'mail' }],
  ['jobs/acknowledge', { ids: [ID] }],
  ['jobs/remove', { ids: [ID] }],
  ['jobs/signal', { ids: [ID], name: 'go' }],
  ['queues/pause-all', {}],
  ['queues/resume-all', {}],
  ['schedules/remove', { name: 'nightly' }],
]

test('the new changes refuse a viewer and another site, and deleting needs allowDelete', async () => {
  await using t = await setup()
  const viewer = boardOf(t.mill, { access: () => 'view', allowDelete: true })
  for (const [route, body] of CHANGES) {
    expect((await viewer.post(`api/${route}`, body)).text).toContain('READ_ONLY')
    const crossSite = { 'sec-fetch-site': 'cross-site' }
    expect((await asAda(t.mill).post(`api/${route}`, body, crossSite)).text).toContain('CROSS_SITE')
    if (!route.endsWith('remove')) continue
    expect((await boardOf(t.mill).post(`api/${route}`, body)).text).toContain('DELETE_DISABLED')
  }
  expect((await viewer.get('api/session')).json).toMatchObject({ mayDelete: false })
  expect((await asAda(t.mill).get('api/session')).json).toMatchObject({ mayDelete: true })
})

test('invalid changes are rejected, and leave no job and no audit entry', SLOW, async () => {
  await using t = await setup()
  const cases: readonly (readonly [route: string, body: object, message: string])[] = [
    ['jobs/enqueue', { kind: ' ' }, 'INVALID_NAME'],
    ['jobs/enqueue', { kind: 'mail', input: '{"to":' }, 'INVALID_INPUT'],
    ['jobs/enqueue', { kind: 'mail', delay: 'soon' }, 'soon'],
    ['jobs/enqueue', { kind: 'mail', priority: 10 }, 'priority'],
    ['jobs/enqueue', { kind: 'mail', id: '7' }, 'ULID'],
    ['jobs/remove', { filter: {}, countedAt: '2030-01-01T00:00:00Z' }, 'matches every job'],
    ['jobs/remove', { filter: { kind: null } }, 'every job'],
    ['jobs/remove', { filter: { kind: ['mail'] }, limit: 0 }, 'limit'],
    ['jobs/signal', { filter: {}, name: 'go' }, 'matches every job'],
    ['jobs/signal', { filter: { text: ' ' }, name: 'go' }, 'blank'],
    ['jobs/retry', { ids: [ID], due: 'later' }, 'as-before'],
    ['jobs/reschedule', { ids: [ID] }, 'INVALID_OPTION'],
  ]
  for (const [route, body, message] of cases) {
    const { status, text } = await asAda(t.mill).post(`api/${route}`, body)
    expect([route, status, text]).toEqual([route, 400, expect.stringContaining(message)])
  }
  const blind = boardOf(t.mill, { payloads: 'never' })
  expect((await blind.post('api/jobs/enqueue', { kind: 'mail', dedupKey: 'a' })).status).toBe(403)
  expect((await t.mill.jobs.count()).value).toBe(0)
  expect(await auditOf(t.mill)).toEqual([])
})

test(
  'a job gets the stored options of its kind, and a repeated request adds none',
  SLOW,
  async () => {
    await using t = await setup()
    const hook = defineJob('refund', { input: typed<HookInput>(), queue: 'undo', timeout: '9s' })
    const order = defineJob('order', {
      input: typed<unknown>(),
      queue: 'shop',
      priority: 'high',
      cost: 3,
      retry: { failures: 3, crashes: 2, backoff: { type: 'fixed', base: '7s' } },
      lease: '20s',
      timeout: '1m',
      keep: { dead: 'forever' },
      signals: { paid: typed<unknown>() },
      whenDead: hook,
    })
    await t.mill.enqueue(order, 1, { group: 'acme' })
    const board = asAda(t.mill)
    const { newId: id } = jsonOf<{ newId: string }>(await board.get('api/kinds/options?kind=order'))
    const body = {
      kind: 'order',
      id,
      input: '{"n": 12345678901234567890}',
      delay: '1h',
      why: 'lost',
    }
    const responses = await Promise.all([1, 2].map(() => board.post('api/jobs/enqueue', body)))
    expect(responses.map((each) => jsonOf<{ outcome: string }>(each).outcome).toSorted()).toEqual([
      'inserted',
      'kept',
    ])
    const { rows } = await t.sql.query(
      "select options::jsonb - 'chosen' as options, priority from jobs order by id",
    )
    expect(rows).toEqual([rows[0], rows[0]])
    const job = await t.mill.jobs.get(id, { text: true })
    expect(job).toMatchObject({ queue: 'shop', waiting: 'scheduled', input: { text: body.input } })
    expect(job?.group).toBeUndefined()
    expect(await auditOf(t.mill)).toMatchObject([
      { what: 'enqueue-jobs', name: 'order', jobId: id, count: 1, by: 'ada', why: 'lost' },
    ])
  },
)

test(
  'a key never replaces the input of a waiting job, and a known kind is validated',
  SLOW,
  async () => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(mail, { to: 'ada' }, { dedup: 'k' })
    const keyed = await asAda(t.mill).post('api/jobs/enqueue', { kind: 'mail', dedupKey: 'k' })
    expect(keyed.json).toEqual({ id, outcome: 'kept' })
    expect(await t.mill.jobs.get(id)).toMatchObject({ input: { to: 'ada' } })

    const sync = defineJob('sync', {
      input: z.object({ tenant: z.string() }),
      group: (input) => input.tenant,
    })
    const board = boardOf(t.mill, { kinds: [sync] })
    expect((await board.post('api/jobs/enqueue', { kind: 'sync', input: '{}' })).status).toBe(400)
    await board.post('api/jobs/enqueue', { kind: 'sync', input: '{"tenant":"acme"}' })
    expect(await collect(t.mill.jobs.list({ kind: sync }))).toMatchObject([{ group: 'acme' }])
    expect((await board.get('api/kinds')).json).toMatchObject({ kinds: ['mail', 'sync'] })
  },
)

test.each(['remove', 'cancel'])(
  '%s in steps changes only the counted jobs, and has one audit entry without the search text',
  SLOW,
  async (verb) => {
    await using t = await manualSetup()
    const counted = await t.mill.enqueueMany(mail, mails(5))
    await t.mill.enqueue(mail, { to: 'grace@example.org' })
    const board = asAda(t.mill)
    const filter = { kind: ['mail'], search: 'ada@example.org' }
    const { matched, countedAt } = jsonOf(
      await board.post(`api/jobs/${verb}`, { filter, dryRun: true }),
    )
    expect(matched).toBe(5)
    t.clock.advance(1_000)
    await t.mill.enqueueMany(mail, mails(3))
    const applied: number[] = []
    let cursor: string | null = null
    do {
      const body: object = { filter, countedAt, cursor, limit: 2, why: 'request 7' }
      const step = jsonOf(await board.post(`api/jobs/${verb}`, body))
      applied.push(step.applied)
      cursor = step.next
    } while (cursor !== null)

    expect(applied).toEqual([2, 2, 1])
    expect((await t.mill.jobs.count({ state: 'pending' })).value).toBe(4)
    const ids = counted.map(({ id }) => id)
    expect((await t.mill.jobs.count({ id: ids, state: 'pending' })).value).toBe(0)
    expect(await auditOf(t.mill)).toMatchObject([
      { what: `${verb}-jobs`, name: 'mail', count: 5, by: 'ada', why: 'request 7' },
    ])
    expect(JSON.stringify((await t.sql.query('select * from decisions')).rows)).not.toContain('@')
  },
)

test('a running job is reported by the dry run of a removal, and stays', SLOW, async () => {
  await using t = await setup()
  await t.mill.enqueueMany(mail, mails(3))
  await t.mill.claim({ kinds: [mail] })
  const send = async (more = {}): Promise<unknown> =>
    (await asAda(t.mill).post('api/jobs/remove', { filter: { kind: 'mail' }, ...more })).json
  expect(await send({ dryRun: true })).toMatchObject({ matched: 3, running: 1 })
  expect(await send()).toEqual({ matched: 3, applied: 2, next: null })
})

test('a change that fails midway keeps its audit entry, without a count', async () => {
  await using t = await setup()
  const change = t.mill.decisions.record({ what: 'cancel-jobs', by: 'ada' }, () =>
    Promise.reject(new Error('connection lost')),
  )
  await expect(change).rejects.toThrow('connection lost')
  expect(await auditOf(t.mill)).toMatchObject([{ what: 'cancel-jobs', count: null, by: 'ada' }])
  expect((await t.mill.decisions.list().page()).items).toEqual([])
})

test(
  'workflows are signalled by filter once per signalId, and each sender is recorded',
  SLOW,
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, (run) =>
      run.waitFor('go').then(() => run.sleep('rest', '1d')),
    )
    await untilSuspended(t.sql, id)
    const other = await t.mill.enqueue(mail, { to: 'ada' })
    const board = asAda(t.mill)
    const filter = { state: ['suspended'] }
    expect((await board.post('api/jobs/signal', { filter, dryRun: true })).json).toMatchObject({
      matched: 1,
      signals: ['go'],
    })
    const signal = { name: 'go', data: '7', signalId: 'a' }
    await board.post('api/jobs/signal', { filter, ...signal, why: 'stuck' })
    await board.post('api/jobs/signal', { id, ...signal })
    expect(await collect(t.mill.jobs.signals(id))).toHaveLength(1)
    expect(await collect(t.mill.jobs.signals(other.id))).toEqual([])
    await board.post('api/jobs/signal', { id, ...signal, signalId: 'b' })
    expect(await auditOf(t.mill)).toMatchObject([
      { what: 'signal-jobs', jobId: id, by: 'ada' },
      { what: 'signal-jobs', jobId: null, by: 'ada', why: 'stuck', count: 1 },
    ])
  },
)

test(
  'resuming all queues leaves those paused that were paused for another reason',
  SLOW,
  async () => {
    await using t = await setup()
    for (const queue of ['a', 'b']) await t.mill.enqueue(mail, { to: 'ada' }, { queue })
    // The queue of a schedule has no job until it fires.
    await t.mill.schedule('nightly', { every: '1d', kind: mail, input: { to: 'ada' } })
    await t.mill.queues.pause('b', { why: 'the partner is down' })
    const paused = async (): Promise<readonly string[]> =>
      (await t.mill.queues.list()).flatMap((each) => (each.paused ? each.queue : []))
    for (const queues of [['a', 'mail'], []]) {
      const response = await asAda(t.mill).post('api/queues/pause-all', { why: 'migration' })
      expect(response.json).toMatchObject({ queues, next: null })
    }
    expect(await paused()).toEqual(['a', 'b', 'mail'])
    expect((await asAda(t.mill).post('api/queues/resume-all', {})).json).toMatchObject({
      applied: 2,
    })
    expect(await paused()).toEqual(['b'])
  },
)

test('the dry run of removing a schedule says that it has come back before', SLOW, async () => {
  await using t = await setup()
  const board = asAda(t.mill)
  const remove = async (more = {}): Promise<unknown> =>
    (await board.post('api/schedules/remove', { name: 'nightly', ...more })).json
  for (const removedBefore of [null, expect.any(String)]) {
    await t.mill.schedule('nightly', { every: '1d', kind: mail, input: { to: 'ada' } })
    expect(await remove({ dryRun: true })).toEqual({
      removed: false,
      removedBefore,
      hasWorker: false,
    })
    expect(await remove({ why: 'unused' })).toEqual({ removed: true })
  }
  expect(await remove()).toEqual({ removed: false })
  expect((await auditOf(t.mill))[0]).toMatchObject({
    what: 'remove-schedule',
    by: 'ada',
    why: 'unused',
  })
})

test(
  'the audit log hides a group from a viewer without payloads, and has pages',
  SLOW,
  async () => {
    await using t = await setup()
    await t.mill.queues.pause('mail', { group: 'acme' })
    await t.mill.queues.pause('mail')
    const viewer = boardOf(t.mill, { access: () => 'view' })
    const { next } = jsonOf<AuditResponse>(await viewer.get('api/decisions?limit=1'))
    const older = await viewer.get(`api/decisions?cursor=${next}`)
    expect(older.json).toMatchObject({ decisions: [{ name: 'mail', group: null }], next: null })
    expect((await viewer.get('api/decisions?what=nothing')).status).toBe(400)
  },
)

test('workers are filtered by text, queue pattern, kind and status', SLOW, async () => {
  await using t = await setup()
  const report = defineJob('report')
  await t.mill
    .worker({ queues: ['tenant-*'] })
    .handle(report, () => undefined)
    .start()
  await t.mill
    .worker()
    .handle(mail, () => undefined)
    .start()
  await expect.poll(() => t.mill.workers.list()).toHaveLength(2)
  const board = boardOf(t.mill)
  const counts = []
  for (const query of [
    '',
    'queue=tenant-7',
    'kind=mail',
    'text=REPO',
    'status=idle',
    'status=lost',
  ]) {
    counts.push(
      jsonOf<{ workers: unknown[] }>(await board.get(`api/workers?${query}`)).workers.length,
    )
  }
  expect(counts).toEqual([2, 1, 1, 1, 2, 0])
})
