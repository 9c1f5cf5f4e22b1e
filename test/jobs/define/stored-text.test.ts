import { expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from 'millrace'
import type { Mill } from 'millrace'
import { tracing } from 'millrace/otel'
import { PLAIN_TEXT } from '../../support/default-retry.ts'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { startOpenTelemetry } from '../../support/open-telemetry.ts'
import { until } from '../../support/until.ts'
import { addJob, publish } from '../add-job/calls.ts'

// Earlier releases and migrations 51 and 54 search this text, so the order of the fields and the lack of spaces count.

// It adds no field.
const retry = { failures: 10 }
const plain = defineJob('plain', { retry })
const alert = defineJob('alert', { input: typed<unknown>(), retry: { ...retry, crashes: 3 } })
const full = defineJob('full', {
  retry: { failures: 2, crashes: 4, backoff: { type: 'fixed', base: '2s', jitter: 0 } },
  lease: '5s',
  timeout: '6s',
  keep: { completed: '1h', dead: 'forever' },
  cost: 7,
  signals: { go: typed<null>() },
  whenDead: alert,
  whenCancelled: alert,
  dedup: { key: 'k', scope: 'live' },
  merge: 'replace',
})
const priced = defineJob('priced', {
  input: typed<number>(),
  cost: (n) => n,
  retry,
  whenDead: alert,
})
const mails = defineOutbox('mails', {
  message: typed<string>(),
  key: (to) => to,
  onDead: 'continue',
  retry,
  timeout: '1s',
})

const HOOK = '{"kind":"alert","queue":"default","priority":5,"options":{"crashes":3,"isHook":true}}'
const FULL =
  '{"failures":2,"crashes":4,"leaseMs":5000,"timeoutMs":6000,"backoff":{"type":"fixed","baseMs":2000,"jitter":0},' +
  `"keep":{"completed":3600000,"dead":null},"cost":7,"isWorkflow":true,"whenDead":${HOOK},"whenCancelled":${HOOK},` +
  '"chosen":["queue"],"isReplacing":true,"isExclusive":true}'

async function textsOf({ sql }: Setup, kind = '%'): Promise<(string | null)[]> {
  const query = 'select options::text from jobs where kind like $1 order by id'
  return (await sql.query(query, [kind])).rows.map(({ options }) => options)
}

const moved = (options: object) => async (mill: Mill) =>
  mill.jobs.reschedule((await mill.enqueue(plain, undefined, options)).id, { queue: 'q' })

test.each<[string, (mill: Mill) => Promise<unknown>, string | null]>([
  ['a job without options', (mill) => mill.enqueue(defineJob('bare')), PLAIN_TEXT],
  ['a job with ten failures', (mill) => mill.enqueue(plain), null],
  ['every option', (mill) => mill.enqueue(full, undefined, { queue: 'q' }), FULL],
  ['a message', (mill) => mill.send(mails, 'a"b'), String.raw`{"timeoutMs":1000,"key":"a\"b"}`],
  ['a move', moved({}), '{"chosen":["queue"]}'],
  ['a move of a job with choices', moved({ cost: 2 }), '{"cost":2,"chosen":["queue","cost"]}'],
  [
    'a schedule',
    async (mill) => {
      await mill.schedule('s', { every: '1h', kind: plain, timeout: '1s' })
      await mill.schedules.runNow('s')
    },
    '{"timeoutMs":1000,"chosen":["timeoutMs"]}',
  ],
  [
    'a copy with another input',
    async (mill) => mill.jobs.copy((await mill.enqueue(priced, 2)).id, { kind: priced, input: 3 }),
    `{"cost":3,"whenDead":${HOOK}}`,
  ],
  [
    'a copy of a message',
    async (mill) => mill.jobs.copy((await mill.send(mails, 'a')).id),
    '{"timeoutMs":1000,"key":"a"}',
  ],
  [
    'applied options',
    async (mill) => {
      await mill.enqueue(plain, undefined, { lease: '5s', dedup: 'k' })
      await mill.jobs.applyOptions(defineJob('plain', { retry, timeout: '1s', whenDead: alert }))
    },
    `{"timeoutMs":1000,"whenDead":${HOOK},"leaseMs":5000,"chosen":["leaseMs"],"lacksScope":true,"isReplacing":true}`,
  ],
])('the stored options of %s keep their text', async (_title, write, text) => {
  await using t = await setup()
  await write(t.mill)
  expect((await textsOf(t)).at(-1)).toBe(text)
})

test('add_job stores the same text as enqueue, and a hook gets its nested options', async () => {
  await using t = await setup()
  await publish(t, [full])
  await t.mill.jobs.cancel(await addJob(t.sql, 'full', { queue: 'q' }))
  expect(await textsOf(t, 'full')).toEqual([FULL])
  expect(await textsOf(t, 'alert')).toEqual(['{"crashes":3,"isHook":true}'])
})

test('a child stores its trace, and then its depth', async () => {
  await using _otel = startOpenTelemetry()
  await using t = await setup({ tracing: tracing() })
  await t.mill.enqueue(plain)
  await t.mill
    .worker()
    .handle(plain, (_, run) => run.call(alert, 1))
    .start()
  const text = await until(async () => (await textsOf(t, 'alert'))[0])
  expect(text).toMatch(/^\{"crashes":3,"traceparent":"[\da-f-]{55}","depth":1\}$/)
})

test('a worker replaces the dedup rules of an unordered message by its key', async () => {
  await using t = await setup()
  const asJob = defineJob('mails', { input: typed<string>(), dedup: 'k', cost: 2, retry })
  await t.mill.enqueue(asJob, 'a')
  let isDelivered = false
  await t.mill
    .worker({ queues: 'all' })
    .deliver(mails, () => void (isDelivered = true))
    .start()
  await until(() => isDelivered)
  expect(await textsOf(t)).toEqual(['{"cost":2,"key":"a"}'])
})
