import { expect, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, GiveUp, typed } from '../../../src/index.ts'
import type { HookInput, JobKind, Mill, Retry } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { DEFAULT_RETRY, PLAIN_TEXT } from '../../support/default-retry.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { manualSetup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { slowUnless } from '../../support/tags.ts'

const MINUTE = 60_000

const input = typed<number>()
const mail = defineJob('mail', { input })

function work(mill: Mill, kind: JobKind): Promise<void> {
  return mill
    .worker()
    .handle(kind, () => undefined)
    .run({ until: 'idle' })
}

async function storedTexts({ sql }: Setup): Promise<unknown[]> {
  const { rows } = await sql.query('select distinct options::text from jobs')
  return rows.map(({ options }) => options)
}

test('a job survives an outage of three hours, and runs within ten minutes of its end', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const backAt = +mill.now + 180 * MINUTE
  const handlers = defineHandlers().handle(mail, () => {
    if (+mill.now < backAt) throw new Error('status 503')
  })
  const { id } = await mill.enqueue(mail, 1)
  await mill.drain(handlers, { for: '190m' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', failureLimit: 50 })
})

const STORED: [Retry, string | null][] = [
  [{}, PLAIN_TEXT],
  [{ crashes: 1 }, '{"failures":50,"crashes":1,"backoff":{"capMs":600000}}'],
  [{ failures: 1, crashes: 1 }, '{"failures":1,"crashes":1}'],
  [{ failures: 10 }, null],
  [{ failures: 50 }, '{"failures":50}'],
  [{ backoff: 'exponential' }, null],
  [{ backoff: 'fixed' }, '{"backoff":{"type":"fixed"}}'],
]

for (const [retry, text] of STORED) {
  test(
    `the client and SQL store ${JSON.stringify(retry)} of a kind or a queue as ${text}`,
    slowUnless(text === PLAIN_TEXT || retry.failures === 10),
    async () => {
      await using t = await manualSetup()
      const declaring = defineJob('declaring', { input, retry })
      const queued = defineJob('queued', { input, queue: 'slow' })
      await t.mill.queues.set('slow', { retry })
      for (const [kind, queue] of [
        [declaring, 'default'],
        [queued, 'slow'],
      ] as const) {
        await work(t.mill, kind)
        await t.mill.enqueue(kind, 1)
        await t.sql.query(
          `select add_job($1, '1'), enqueue($1, '1', $2), enqueue_in_group('acme', $1, '1', $2)`,
          [kind.name, queue],
        )
      }
      expect(await storedTexts(t)).toEqual([text])
    },
  )
}

test('SQL gives the default to a kind that is not published', async () => {
  await using t = await manualSetup()
  await t.sql.query(`select enqueue('mail'), add_job('mail', queue => 'default')`)
  expect(await storedTexts(t)).toEqual([PLAIN_TEXT])
})

test('a call that sets one of the two values drops both defaults', async () => {
  await using t = await manualSetup()
  await work(t.mill, mail)
  await t.mill.enqueue(mail, 1, { retry: { failures: 10 } })
  await t.sql.query(`select add_job('mail', '1', failures => 10)`)
  expect(await storedTexts(t)).toEqual(['{"chosen":["failures"]}'])
})

test('messages, schedules and hooks store the default', async () => {
  await using t = await manualSetup()
  const hook = defineJob('hook', { input: typed<HookInput>() })
  await t.mill.send(defineOutbox('events', { message: input, key: String, onDead: 'continue' }), 1)
  await t.mill.schedule('daily', { every: '1d', kind: mail, input: 1 })
  await t.mill.enqueue(defineJob('order', { retry: { failures: 2 }, whenDead: hook }))
  const { rows } = await t.sql.query(
    `select coalesce(options -> 'whenDead' -> 'options', options) as options from jobs
     union all select options from schedules`,
  )
  expect(rows).toMatchObject(Array.from({ length: 3 }, () => ({ options: DEFAULT_RETRY })))
})

test('a job of an earlier release keeps ten failures, as do its copy and its hook', async () => {
  await using t = await manualSetup()
  const hook = defineJob('hook', { input: typed<HookInput>() })
  const order = defineJob('order', { input, cost: (n) => n, whenDead: hook })
  const { id } = await t.mill.enqueue(order, 1)
  const whenDead = { kind: 'hook', queue: 'default', priority: 5, options: { isHook: true } }
  await t.sql.query('update jobs set options = $1', [JSON.stringify({ whenDead })])
  await t.mill
    .worker()
    .handle(order, () => Promise.reject(new GiveUp('declined')))
    .run({ until: 'idle' })
  await t.mill.jobs.copy(id, { kind: order, input: 2 })

  const { items } = await t.mill.jobs.list({}).page()
  expect(items.map(({ failureLimit }) => failureLimit)).toEqual([10, 10, 10])
})

test('applyOptions gives a job of an earlier release the default', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(mail, [1, 2])
  await t.sql.query(`update jobs set options = null where payload::text = '1'`)
  expect(await t.mill.jobs.applyOptions(mail)).toMatchObject({ matched: 2, applied: 1 })
  expect(await storedTexts(t)).toEqual([PLAIN_TEXT])
})

test.for([
  { declared: {}, stored: null, warns: false },
  { declared: {}, stored: PLAIN_TEXT, warns: false },
  { declared: { retry: { failures: 10 } }, stored: null, warns: false },
  { declared: { retry: { failures: 10 } }, stored: PLAIN_TEXT, warns: true },
  { declared: { lease: 300_000 }, stored: PLAIN_TEXT, warns: true },
])('missing-options for $declared and $stored: $warns', async ({ declared, stored, warns }) => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.mill.enqueue(mail, 1)
  await t.sql.query('update jobs set options = $1', [stored])
  await work(t.mill, defineJob('mail', { input, ...declared }))
  expect(log.facts.map(({ code }) => code)).toEqual(warns ? ['missing-options'] : [])
})

const FIFTY = { failures: 50, backoff: { type: 'exponential', cap: '10m' } } as const

test.for([
  { ofKind: {}, ofStep: undefined, attempts: 50 },
  { ofKind: {}, ofStep: {}, attempts: 10 },
  { ofKind: {}, ofStep: { backoff: 'fixed' }, attempts: 10 },
  { ofKind: { failures: 12 }, ofStep: {}, attempts: 12 },
  { ofKind: FIFTY, ofStep: {}, attempts: 50 },
] as const)(
  'a step with retry $ofStep in a kind with $ofKind has $attempts attempts',
  async ({ ofKind, ofStep, attempts }) => {
    await using mill = await testMill({ database: await poolOfFile(), logger: false })
    const order = defineJob('order', { retry: ofKind, steps: { retry: ofStep } })
    let calls = 0
    const handlers = defineHandlers().handle(order, async (_, run) => {
      await run.step('ship', () => {
        calls += 1
        throw new Error('status 503')
      })
    })
    await mill.enqueue(order)
    await mill.drain(handlers, { for: '1d' })
    expect(calls).toBe(attempts)
  },
)
