import { defineHandlers, defineJob, defineOutbox, GiveUp, typed } from 'millrace'
import { hideSecrets } from 'millrace/dashboard'
import type { Redact } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { openScene } from '../health/scene.ts'
import { setup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const once = { retry: { failures: 1 }, steps: { retry: { failures: 1 } } } as const

test('a key that repeats a hidden field is hidden on every page, and no filter matches it', async () => {
  await using scene = await openScene()
  const { mill } = scene
  const value = typed<{ token: string }>()
  const reset = defineJob('reset', { input: value, dedup: { key: ({ token }) => token } })
  const mails = defineOutbox('mails', { message: value, key: ({ token }) => token, onDead: 'halt' })
  const { id } = await mill.enqueue(reset, { token: 'abc123' })
  await mill.send(mails, { token: 'abc123' })
  await mill.drain(
    defineHandlers().deliver(mails, () => Promise.reject(new GiveUp('no'))),
    { for: '1s' },
  )
  const board = boardOf(mill)
  expect((await board.get(`api/jobs/${id}`)).json).toMatchObject({ job: { dedupKey: 'hidden' } })
  expect((await board.get('api/outboxes')).json).toMatchObject({ halted: [{ key: 'hidden' }] })
  const filter = { dedupKey: 'abc123' }
  expect((await board.post('api/jobs/query', filter)).json).toMatchObject({ items: [] })
  expect((await board.post('api/jobs/cancel', { filter })).json).toMatchObject({ matched: 0 })

  // The index of live keys finds these, and must not show by its count that the key exists.
  const queryLive = async (dedupKey: string) =>
    (await board.post('api/jobs/query', { dedupKey, kind: 'reset', state: 'pending' })).json
  expect(await queryLive('abc123')).toEqual(await queryLive('abc124'))
  const other = await mill.enqueue(reset, { token: 'xyz789' }, { dedup: 'user-7' })
  expect(await queryLive('user-7')).toMatchObject({ items: [{ id: other.id }] })
  const byKey = { filter: { dedupKey: 'user-7', kind: 'reset' } }
  expect((await board.post('api/jobs/cancel', byKey)).json).toMatchObject({ applied: 1 })
})

// The example of the guide.
const hidePatients: Redact = (value, { kind }) =>
  kind.startsWith('import-patient') ? 'hidden' : hideSecrets(value)

test.each(['import-patient', 'import-patient-2'] as const)(
  'the error of a child of kind %s is hidden in its ancestors too',
  async (name) => {
    await using scene = await openScene()
    const { mill } = scene
    const [patient, ward, clinic] = [
      defineJob(name, once),
      defineJob('ward', once),
      defineJob('clinic', once),
    ]
    const handlers = defineHandlers()
      .handle(patient, () => Promise.reject(new Error('no Ada', { cause: new Error('Ada left') })))
      .handle(ward, (_input, run) => run.call(patient, undefined))
      .handle(clinic, (_input, run) =>
        run.call(ward, undefined).catch((cause: unknown) => {
          run.log(String(cause))
          throw new Error('the import failed', { cause })
        }),
      )
    await mill.enqueue(clinic)
    await mill.drain(handlers, { for: '1s' })
    const ids = (await mill.jobs.list({}).page()).items.map(({ id }) => id)
    const paths = ['jobs', 'failures', 'failures?byCause=true', 'overview?byCause=true']
    for (const path of [...paths, ...ids.map((id) => `jobs/${id}`)]) {
      expect((await boardOf(mill).get(`api/${path}`)).text, `for ${path}`).toContain('Ada')
      const { status, text } = await boardOf(mill, { redact: hidePatients }).get(`api/${path}`)
      expect([path, status, text]).toEqual([path, 200, expect.not.stringContaining('Ada')])
    }

    const board = boardOf(mill, { redact: hidePatients })
    const { groups } = Object((await board.get('api/failures?kind=ward&byCause=true')).json)
    const filter = { state: 'dead', kind: 'ward', error: groups[0].error }
    expect((await board.post('api/jobs/query', filter)).json).toMatchObject({ items: [{}] })
    const guess = { ...filter, error: { name: 'Error', message: 'no Ada', byCause: true } }
    expect((await board.post('api/jobs/query', guess)).status).toBe(400)
  },
)

test('a group is hidden on the page of its queue if it is for a kind of that queue', async () => {
  await using t = await setup()
  await t.mill.enqueue(defineJob('import-patient', { queue: 'clinic', group: 'Ada' }))
  await t.mill.enqueue(defineJob('mail', { group: 'acme' }))
  const board = boardOf(t.mill, { redact: hidePatients })
  const groupsOf = async (queue: string) => (await board.post('api/queues/groups', { queue })).json
  expect(await groupsOf('clinic')).toMatchObject({ groups: [] })
  expect(await groupsOf('default')).toMatchObject({ groups: [{ group: 'acme' }] })
})

test('pages of groups leave out the hidden ones, and miss no other', async () => {
  await using t = await setup()
  const groups = [
    'a',
    ...Array.from({ length: 60 }, (_each, n) => `sk_live_12345678${n}`),
    'x',
    'y',
    'z',
  ]
  for (const group of groups) await t.mill.enqueue(defineJob('mail'), undefined, { group })
  const page = async (cursor?: string) =>
    Object(
      (await boardOf(t.mill).post('api/queues/groups', { queue: 'default', limit: 2, cursor }))
        .json,
    )
  const first = await page()
  expect(first.groups).toMatchObject([{ group: 'a' }, { group: 'x' }])
  expect(await page(first.next)).toMatchObject({
    groups: [{ group: 'y' }, { group: 'z' }],
    next: null,
  })
})

test('a filter by a key or group that looks like a secret is refused, and does not just match nothing', async () => {
  await using t = await setup()
  for (const filter of [
    { dedupKey: 'sk_live_12345678' },
    { group: ['acme', 'sk_live_12345678'] },
  ]) {
    expect(await boardOf(t.mill).post('api/jobs/cancel', { filter })).toMatchObject({
      status: 403,
      text: expect.stringContaining('cannot filter by it'),
    })
  }
})

test('a viewer sees that a lock is held, but not its name', async () => {
  await using t = await setup()
  await using _lock = await t.mill.lock('export a@example.org', { ttl: '1h' })
  const locksOf = async (level: 'view' | 'operate') =>
    (await boardOf(t.mill, { access: () => level }).get('api/locks')).json
  expect(await locksOf('view')).toMatchObject({ locks: [{ name: null, waiting: 0 }] })
  expect(await locksOf('operate')).toMatchObject({ locks: [{ name: 'export a@example.org' }] })
})

function ignore(): void {}

test('if redact throws, the value is hidden, and the error is logged once', async () => {
  const logged: unknown[] = []
  const error = (facts: unknown): void => void logged.push(facts)
  await using t = await setup({ logger: { debug: ignore, info: ignore, warn: ignore, error } })
  const mail = defineJob('mail', { input: typed<{ email: string }>(), ...once })
  const { id } = await t.mill.enqueue(mail, { email: 'ada@example.org' })
  const [job] = await t.mill.claim({ kinds: [mail] })
  await job?.fail(new Error('no Ada'))
  logged.length = 0
  const board = boardOf(t.mill, { redact: (value) => ({ email: Object(value).email.slice(0, 1) }) })
  for (const path of ['overview', 'jobs', 'failures', `jobs/${id}`]) {
    const { status, text } = await board.get(`api/${path}`)
    expect([path, status, text]).toEqual([path, 200, expect.not.stringContaining('Ada')])
  }
  expect(logged).toMatchObject([
    { kind: 'mail', part: 'error', error: expect.stringContaining("reading 'slice'") },
  ])
})
