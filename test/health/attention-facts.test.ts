import { expect, test } from 'vitest'
import {
  defineJob,
  defineOutbox,
  defineStream,
  InvalidOptionError,
  typed,
} from '../../src/index.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const letter = defineJob('letter', { queue: 'mail', retry: { failures: 1 } })

const MINUTE = 60_000
const HOUR = 60 * MINUTE

test('an empty database needs no attention', async () => {
  await using t = await manualSetup()
  expect(await t.mill.health.attention()).toEqual([])
})

test('each rule reads what it needs from the tables', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const { mill, clock, sql } = t
  const hooks = defineOutbox('hooks', {
    message: typed<number>(),
    onDead: 'halt',
    retry: { failures: 1 },
  })
  const orders = defineStream('orders', { data: typed<number>() })

  await mill.schedule('nightly', { every: '1m', kind: letter })
  await mill.queues.pause('slow')
  await mill.enqueue(letter, undefined, { queue: 'slow' })
  await mill.send(hooks, 1, { key: 'ada@example.org' })
  await mill.send(hooks, 2, { key: 'ada@example.org' })
  const worker = mill
    .worker({ queues: ['default'] })
    .deliver(hooks, () => Promise.reject(new Error('410')))
  await worker.start()
  await until(async () => (await mill.outboxes.halted()).length === 1)
  await worker.stop()
  await mill.publishMany(
    orders,
    Array.from({ length: 10_001 }, (_, index) => ({ data: index })),
  )
  await sql.query(`insert into consumers (stream, consumer, token) values ('orders', 'totals', 1)`)
  clock.advance(2 * HOUR)
  await sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed)
     values ($1, 'mail', 'letter', 0, 60, 20)`,
    [new Date(clock.now() - MINUTE)],
  )
  // Workers move counts there after some minutes.
  await sql.query(
    `insert into rollup_minutes
       (at, queue, kind, enqueued, completed, failed, dead, lost, run_ms, wait_ms, run_times, waits)
     values ($1, 'mail', 'letter', 0, 40, 30, 0, 0, 0, 0, '{}', '{}')`,
    [new Date(clock.now() - 10 * MINUTE)],
  )
  for (let index = 0; index < 6; index += 1) await mill.enqueue(letter)
  await mill.claim({ kinds: [letter], queues: ['mail'], limit: 6, lease: '1s' })
  clock.advance(5_000)
  await mill.enqueue(letter)

  const found = await mill.health.attention()

  expect(found.map(({ code, subject }) => `${code} ${subject}`)).toEqual([
    'no-worker mail',
    'runs-fail letter',
    'schedule-late nightly',
    'keys-halted hooks',
    'pause-forgotten slow',
    'consumer-stopped orders',
    'runs-lost null',
  ])
  expect(JSON.stringify(found)).not.toContain('ada')
})

test('an invalid target is rejected', async () => {
  await using t = await manualSetup()
  // @ts-expect-error -- a number without a unit
  const wrong = t.mill.health.attention({ targets: { mail: '5' } })
  await expect(wrong).rejects.toThrow(InvalidOptionError)
  await expect(wrong).rejects.toThrow('targets.mail')
})
