import { expect, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, GiveUp, typed } from '../../src/index.ts'
import type { Mill, OutboxDefinition, Retry } from '../../src/index.ts'
import { pruneJobs } from '../../src/jobs/retention-statements.ts'
import { testMill } from '../../src/testing/index.ts'
import { executorOn } from '../support/executor.ts'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'

const message = typed<string>()
const HALTING = { message, key: () => 'k', onDead: 'halt' } as const
const webhooks = defineOutbox('webhooks', HALTING)
const byName = defineJob('webhooks', { input: message })

test('an endpoint is down for a weekend: all its messages arrive in order, without an operator', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const received: string[] = []
  let isDown = true
  const handlers = defineHandlers().deliver(webhooks, (text) => {
    if (isDown) throw new Error('status 503')
    received.push(text)
  })
  // From Friday at 17:00 until Monday at 09:00.
  const days = { friday: '7h', saturday: '24h', sunday: '24h', monday: '9h' } as const
  for (const [day, duration] of Object.entries(days)) {
    await mill.send(webhooks, day)
    await mill.drain(handlers, { for: duration })
  }
  isDown = false
  await mill.drain(handlers, { for: '10m' })
  expect(received).toEqual(['friday', 'saturday', 'sunday', 'monday'])
})

test(
  'an endpoint that is gone halts its key after about three days',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill({ database: await poolOfFile(), logger: false })
    const handlers = defineHandlers().deliver(webhooks, () =>
      Promise.reject(new Error('status 404')),
    )
    const { id } = await mill.send(webhooks, 'a')
    await mill.drain(handlers, { for: '70h' })
    expect(await mill.outboxes.halted()).toEqual([])
    await mill.drain(handlers, { for: '30h' })
    expect(await mill.outboxes.halted()).toMatchObject([{ id }])
  },
)

function deliverAll(mill: Mill, outbox: OutboxDefinition): Promise<void> {
  return mill
    .worker()
    .deliver(outbox, () => undefined)
    .run({ until: 'idle' })
}

async function storedRetries({ sql }: Setup): Promise<unknown[]> {
  const { rows } = await sql.query(
    `select distinct concat_ws(' ', options ->> 'failures', options -> 'backoff' ->> 'capMs') as retry from jobs order by 1`,
  )
  return rows.map(({ retry }) => retry)
}

interface RetryCase {
  readonly onDead: 'halt' | 'continue'
  readonly ofOutbox?: Retry
  readonly ofQueue?: Retry
  readonly stored: string
}

const FIFTY = { failures: 50, backoff: { type: 'exponential', cap: '10m' } } as const
const RETRY_CASES: readonly RetryCase[] = [
  { onDead: 'halt', stored: '600 600000' },
  { onDead: 'halt', ofQueue: { failures: 3 }, stored: '3' },
  { onDead: 'halt', ofOutbox: { crashes: 2 }, stored: '600 600000' },
  { onDead: 'halt', ofOutbox: FIFTY, stored: '50 600000' },
  { onDead: 'halt', ofQueue: FIFTY, stored: '50 600000' },
  { onDead: 'continue', stored: '50 600000' },
]

for (const [index, { stored, ...given }] of RETRY_CASES.entries()) {
  test(
    `with ${JSON.stringify(given)}, a message of each origin stores ${stored}`,
    slowUnless(index < 2),
    async () => {
      await using t = await setup()
      const outbox = defineOutbox('webhooks', {
        ...HALTING,
        onDead: given.onDead,
        retry: given.ofOutbox,
      })
      await t.mill.queues.set('default', { retry: given.ofQueue })
      // These producers do not know the outbox, which is not yet published.
      await t.sql.query(`select enqueue('webhooks', '"early"')`)
      await t.mill.schedule('daily', { every: '1d', kind: byName, input: 'scheduled' })
      await t.mill.schedules.runNow('daily')
      await deliverAll(t.mill, outbox)

      const { id } = await t.mill.send(outbox, 'sent')
      await t.mill.jobs.copy(id, { input: 'copied', kind: outbox })
      await t.sql.query(
        `select add_job('webhooks', '"a"', dedup_key => 'k'), add_job('webhooks', '"b"', dedup_key => ''),
        enqueue('webhooks', '"c"'), enqueue_in_group('acme', 'webhooks', '"d"')`,
      )
      expect(await storedRetries(t)).toEqual([stored])
    },
  )
}

test('the retry of a call wins over the default', async () => {
  await using t = await setup()
  await t.mill.enqueue(byName, 'a', { retry: FIFTY })
  await deliverAll(t.mill, webhooks)
  await t.sql.query(`select add_job('webhooks', '"b"', dedup_key => 'k', failures => 3)`)
  expect(await storedRetries(t)).toEqual(['3', '50 600000'])
})

test('a stored message keeps its retry, until applyOptions changes it', async () => {
  await using t = await setup()
  await t.mill.send(defineOutbox('webhooks', { ...HALTING, onDead: 'continue' }), 'a')
  await deliverAll(t.mill, webhooks)
  await t.mill.send(defineOutbox('webhooks', { ...HALTING, onDead: 'continue' }), 'b')
  expect(await storedRetries(t)).toEqual(['50 600000'])
  expect(await t.mill.jobs.applyOptions('webhooks')).toMatchObject({ applied: 1 })
  expect(await t.mill.jobs.applyOptions(webhooks)).toMatchObject({ matched: 1, applied: 0 })
  expect(await storedRetries(t)).toEqual(['50 600000', '600 600000'])
})

test('retention and cleanup spare a message that halts its key, until it is skipped', async () => {
  await using t = await manualSetup()
  const brief = defineOutbox('webhooks', { ...HALTING, keep: { dead: '1h' } })
  const { id } = await t.mill.send(brief, 'a')
  const worker = t.mill.worker().deliver(brief, () => Promise.reject(new GiveUp('rejected')))
  await worker.start()
  await until(async () => (await t.mill.outboxes.halted()).length === 1)
  await worker.stop()
  await using executor = await executorOn(t)
  async function prune(now: string): Promise<void> {
    const params = { most: 10, now }
    await executor.lane('maintenance').run(pruneJobs, params)
  }

  await prune('2100-01-01T00:00:00Z')
  const all = { finishedBefore: new Date('2100-01-01') }
  expect(await t.mill.jobs.cleanup(all, { dryRun: true })).toMatchObject({ matched: 0 })
  expect(await t.mill.jobs.cleanup(all)).toMatchObject({ applied: 0 })
  expect(await t.mill.outboxes.halted()).toMatchObject([{ id }])

  await t.mill.outboxes.skip(brief, 'k')
  expect(await t.mill.jobs.cleanup(all, { dryRun: true })).toMatchObject({ matched: 1 })
  await prune('2100-01-03T00:00:00Z')
  expect(await t.mill.jobs.get(id)).toBeNull()
})

test('a message that expires halts its key, also before it had its turn', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const received: string[] = []
  const handlers = defineHandlers().deliver(webhooks, (text) => received.push(text))
  await mill.send(webhooks, 'delayed', { delay: '2h' })
  await mill.queues.set('default', { expires: '1h', keep: { dead: 0 } })
  const { id } = await mill.send(webhooks, 'expires')
  await mill.queues.set('default', {})
  await mill.send(webhooks, 'waits')
  await mill.drain(handlers, { for: '90m' })
  await mill.jobs.cleanup({ finishedBefore: 0 })
  await mill.drain(handlers, { for: '1d' })
  expect(received).toEqual(['delayed'])
  expect(await mill.outboxes.halted()).toMatchObject([{ id, waiting: 1 }])
})
