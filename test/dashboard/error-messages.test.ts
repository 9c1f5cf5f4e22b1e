import {
  defineJob,
  defineOutbox,
  defineStream,
  GiveUp,
  RateLimited,
  RetryIn,
  typed,
} from 'millrace'
import type { Mill } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { asRefusal } from '../../src/core/refusal.ts'
import { ROUTES } from '../../src/dashboard/routes/routes.ts'
import { freshMember, setupFleet } from '../fleet/setup.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

// No pattern takes it for a secret, and the key of a group keeps it.
const MARKER = 'Lovelace'
const once = { retry: { failures: 1 }, steps: { retry: { failures: 1 } } } as const
const later = { retry: { backoff: { type: 'fixed', base: '1h' } } } as const

function failure(): Error {
  const cause = new AggregateError([new Error(MARKER)], MARKER)
  const message = `no ${MARKER}\n    at ${MARKER} (/app/a.js:1:2)`
  return Object.assign(new Error(message, { cause }), { code: 'NO_USER', status: 404 })
}

/** Stores each kind of error, and returns the ids of all jobs. */
async function failEverywhere(mill: Mill): Promise<readonly string[]> {
  const fail = (): Promise<never> => Promise.reject(failure())
  const hook = defineJob('hook', { input: typed<unknown>(), ...once })
  const dead = defineJob('dead', { ...once, whenDead: hook })
  const [stepped, parent] = [defineJob('stepped', once), defineJob('parent', once)]
  const scheduled = defineJob('scheduled', once)
  const committed = defineJob('committed')
  const halted = defineOutbox('halted', {
    message: typed(),
    key: () => 'a',
    onDead: 'halt',
    retry: once.retry,
  })
  const lagging = defineOutbox('lagging', {
    message: typed(),
    key: () => 'a',
    onDead: 'continue',
    ...later,
  })
  const thrown = {
    retrying: failure(),
    text: MARKER,
    'gave-up': new GiveUp(MARKER),
    postponed: new RetryIn('1h', MARKER),
    limited: new RateLimited('1h', { cause: failure() }),
    outage: new RateLimited('1h', { outage: true, cause: failure() }),
    refused: asRefusal('unstorable-value', failure()),
  }
  const worker = mill
    .worker()
    .handle(dead, fail)
    .handle(hook, fail)
    .handle(scheduled, fail)
    .handle(committed, (_input, run) => run.transaction(async () => undefined).then(fail))
    .handle(stepped, (_input, run) => run.step('save', fail))
    .handle(parent, (_input, run) => run.call(stepped, undefined, { name: 'save' }))
    .deliver(halted, fail)
    .deliver(lagging, fail)
  for (const [name, error] of Object.entries(thrown)) {
    const kind = defineJob(name, { queue: name, ...later })
    worker.handle(kind, (_input, run) => {
      run.log(failure().message)
      run.note(failure().message)
      return Promise.reject(error)
    })
    await mill.enqueue(kind)
  }
  await mill.enqueue(dead)
  await mill.enqueue(parent)
  const { id: committedId } = await mill.enqueue(committed)
  await mill.send(halted, 1)
  await mill.send(lagging, 1)
  await mill.schedule('nightly', { kind: scheduled, cron: '0 3 * * *' })
  await mill.schedules.runNow('nightly')
  const orders = defineStream('orders', { data: typed<number>() })
  await mill.publish(orders, 1)
  await expect(mill.consume(orders, { as: 'mailer' }, fail)).rejects.toThrow(MARKER)
  await worker.start()
  await until(async () => (await mill.jobs.count({ state: 'dead' })).value === 7)
  await until(async () => 'errorAfterTransaction' in Object(await mill.jobs.get(committedId)))
  const all = async () => (await mill.jobs.list({}).page()).items
  await until(async () => (await all()).every(({ run, state }) => run > 0 && state !== 'running'))
  return (await all()).map(({ id }) => id)
}

const QUERIES: Readonly<Record<string, readonly string[]>> = {
  overview: ['', 'byCause=true'],
  failures: ['', 'byCause=true'],
  jobs: ['', 'state=dead'],
  'jobs/<id>': ['', 'full=true&byCause=true'],
  'kinds/options': ['kind=dead'],
  'queues/exists': ['queue=outage'],
  'queues/next': ['queue=outage'],
  'queues/backlog': ['queue=outage'],
  'queues/decisions': ['queue=outage'],
  'streams/events': ['stream=orders'],
}

test('no route shows a part of a message to a viewer who may not see payloads', async () => {
  const fleet = await setupFleet({ members: { acme: await freshMember() } })
  const ids = await failEverywhere(await fleet.get('acme'))
  const board = dashboard(fleet, {
    access: ({ headers }) => (headers.has('x-operator') ? 'operate' : 'view'),
  })
  const paths = [...ROUTES.keys()]
    .flatMap((route) => (route.startsWith('GET ') ? route.slice(4) : []))
    .flatMap((name) => (QUERIES[name] ?? ['']).map((query) => `api/${name}?member=acme&${query}`))
    .flatMap((path) => (path.includes('<id>') ? ids.map((id) => path.replace('<id>', id)) : path))
  let shown = ''
  for (const path of [...paths, 'api/members', 'metrics']) {
    const url = `http://dashboard.test/${path}`
    // The operator's request fills the caches.
    const operator = await board.fetch(new Request(url, { headers: { 'x-operator': 'yes' } }))
    shown += await operator.text()
    const viewer = await board.fetch(new Request(url))
    expect([operator.status, viewer.status], `for ${path}`).toEqual([
      200,
      path.includes('/log') ? 403 : 200,
    ])
    expect(await viewer.text(), `for ${path}`).not.toContain(MARKER)
  }
  for (const sentence of [
    '(retrying after: ',
    'the provider is down (',
    'The error: ',
    'on hold. Last error: ',
    '(unstorable-value). Last error: ',
    'is not retried. Last error: ',
    '"frame":"at ',
  ]) {
    expect(
      shown
        .split(sentence)
        .slice(1)
        .some((rest) => rest.slice(0, 99).includes(MARKER)),
      `after ${sentence}`,
    ).toBe(true)
  }
})

test('groups, counts and filters do not tell such a viewer which messages are equal', async () => {
  await using t = await setup()
  const charge = defineJob('charge', { input: typed<[string, string]>(), ...once })
  const board = boardOf(t.mill, { payloads: 'never' })
  const worker = t.mill.worker().handle(charge, ([message, code]) => {
    throw Object.assign(new Error(message), { code, status: 402 })
  })
  await t.mill.enqueueMany(charge, [
    ['Ada', 'A'],
    ['Ada', 'A'],
    ['Grace', 'A'],
    ['Ada', 'B'],
  ])
  await worker.start()
  await until(async () => (await t.mill.jobs.count({ state: 'dead' })).value === 4)
  // A job's page needs the rates of its kind, which a client writes only periodically.
  await t.sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed) values (now() - interval '1 minute', 'default', 'charge', 4, 0, 4)`,
  )
  const { groups } = Object((await board.get('api/failures')).json)
  expect(groups).toMatchObject([
    { error: { name: 'Error', code: 'A', status: 402 }, runs: 3, dead: 3, frame: null },
    { error: { name: 'Error', code: 'B', status: 402 }, runs: 1 },
  ])
  expect((await board.get('api/overview')).json).toMatchObject({ failures: [{ runs: 3 }, {}] })

  const { error } = groups[0]
  const { items } = Object((await board.post('api/jobs/query', { state: 'dead', error })).json)
  expect(items).toHaveLength(3)
  for (const { id } of items)
    expect((await board.get(`api/jobs/${id}`)).json).toMatchObject({ kind: { sameError: 3 } })
  for (const message of ['Ada', 'Eve']) {
    const filter = { state: 'dead', error: { ...error, message } }
    expect((await board.post('api/jobs/query', filter)).status).toBe(403)
    expect((await board.post('api/jobs/retry', { filter })).status).toBe(403)
  }
  const retried = await board.post('api/jobs/retry', { filter: { error: items[0].error } })
  expect(retried.json).toMatchObject({ applied: 3 })
})
