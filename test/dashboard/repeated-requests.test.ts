import { defineJob, defineOutbox, typed } from 'millrace'
import type { JobKind, Mill } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../support/collect.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const input = typed<number>()
const plain = defineJob('plain', { input })
const summed = defineJob('summed', {
  input,
  dedup: () => 'key',
  merge: (existing, incoming) => ({ input: existing.input + incoming.input }),
})

/** Sends a request through two clients, twice each and all at once, and then once more. Returns the sorted outcomes. */
async function repeat(
  t: Setup,
  route: string,
  bodyOf: (id: string) => object,
  prepare: (mill: Mill) => Promise<unknown> = async () => undefined,
): Promise<readonly string[]> {
  await using other = await setup({ schema: t.schema, database: t.url })
  await prepare(other.mill)
  const first = boardOf(t.mill, { kinds: [summed] })
  const second = boardOf(other.mill, { kinds: [summed] })
  const body = bodyOf(Object((await first.get('api/kinds/options?kind=plain')).json).newId)
  const send = async (board: typeof first): Promise<string> => {
    const { json, text } = await board.post(`api/${route}`, body)
    return Object(json).outcome ?? text
  }
  const outcomes = await Promise.all([first, first, first, second, second].map(send))
  return [...outcomes, await send(second)].toSorted()
}

const KEPT = Array.from({ length: 5 }, () => 'kept')

async function inputs(mill: Mill): Promise<readonly unknown[]> {
  return (await collect(mill.jobs.list({}, { order: 'oldest' }))).map((job) => job.input)
}

async function audited(mill: Mill): Promise<readonly string[]> {
  return (await collect(mill.decisions.list({ what: 'all' }))).map(({ what }) => what)
}

test('a repeated copy enqueues one job, and has one audit entry', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(plain, 1)
  expect(await repeat(t, 'jobs/copy', (newId) => ({ id, newId }))).toEqual(['inserted', ...KEPT])
  expect([await inputs(t.mill), await audited(t.mill)]).toEqual([[1, 1], ['enqueue-jobs']])
})

test('a repeated enqueue is merged once', async () => {
  await using t = await setup()
  await t.mill.enqueue(summed, 1)
  const outcomes = await repeat(t, 'jobs/enqueue', (id) => ({ id, kind: 'summed', input: '10' }))
  expect(outcomes).toEqual([...KEPT, 'merged'])
  expect([await inputs(t.mill), await audited(t.mill)]).toEqual([[11], ['enqueue-jobs']])
})

test.each([{ dedupKey: 'a' }, {}])('a repeated message with %j is sent once', async (key) => {
  await using t = await setup()
  const hooks = defineOutbox('hooks', { message: input })
  const worker = t.mill.worker().deliver(hooks, () => undefined)
  await worker.start()
  await until(async () => (await t.mill.kinds.get('hooks')) !== null)
  const body = { kind: 'hooks', input: '1', ...key }
  expect(await repeat(t, 'jobs/enqueue', (id) => ({ ...body, id }))).toEqual(['inserted', ...KEPT])
  expect([await inputs(t.mill), await audited(t.mill)]).toEqual([[1], ['enqueue-jobs']])
})

const throttled = defineJob('throttled', { input, dedup: { key: () => 'key', throttle: '1h' } })

test.each<[string, JobKind, readonly string[], readonly number[], readonly string[]]>([
  ['without a key', plain, ['inserted', ...KEPT], [1, 10], ['run-schedule']],
  ['with a merge function', summed, [...KEPT, 'merged'], [11], ['run-schedule']],
  ['that is throttled', throttled, [...KEPT, 'kept'], [1], []],
])('a repeated run of a schedule %s takes effect once', async (_, kind, outcomes, jobs, audit) => {
  await using t = await setup()
  const register = (mill: Mill) => mill.schedule('nightly', { every: '1d', kind, input: 10 })
  await register(t.mill)
  await t.mill.enqueue(kind, 1)
  expect(
    await repeat(t, 'schedules/run', (newId) => ({ name: 'nightly', newId }), register),
  ).toEqual(outcomes)
  expect([await inputs(t.mill), await audited(t.mill)]).toEqual([jobs, audit])
})

test('a run of a schedule refuses an invalid id, and that of another kind', async () => {
  await using t = await setup()
  await t.mill.schedule('nightly', { every: '1d', kind: plain, input: 1 })
  const { id } = await t.mill.enqueue(summed, 1)
  for (const newId of ['7', id]) {
    const response = await boardOf(t.mill).post('api/schedules/run', { name: 'nightly', newId })
    expect(response.status).toBe(400)
  }
})

test('a repeated signal has one audit entry, and is reported as a repeat', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(plain, 1)
  const send = () => boardOf(t.mill).post('api/jobs/signal', { id, name: 'go', signalId: 'a' })
  const responses = [(await send()).json, (await send()).json]
  expect(await audited(t.mill)).toEqual(['signal-jobs'])
  expect(responses.map((json) => Object(json).isRepeat)).toEqual([undefined, true])
})

test('of two pauses or resumes of a schedule at once, one reports a change', async () => {
  await using t = await setup()
  await t.mill.schedule('nightly', { every: '1d', kind: plain, input: 1 })
  for (const route of ['pause', 'resume']) {
    const send = () => boardOf(t.mill).post(`api/schedules/${route}`, { name: 'nightly' })
    const responses = await Promise.all([send(), send()])
    expect(responses.filter(({ json }) => Object(json).changed)).toHaveLength(1)
  }
})

test('a delay without a unit is refused with an example', async () => {
  await using t = await setup()
  const { text } = await boardOf(t.mill).post('api/jobs/enqueue', { kind: 'plain', delay: '5' })
  expect(text).toMatch(/delay.*a number and a unit, such as 30s/)
})
