import { expect, test } from 'vitest'
import { defineJob, open } from '../../../src/index.ts'
import type { Logger, Mill, Transaction } from '../../../src/index.ts'
import { openScene } from '../../health/scene.ts'
import { setup } from '../../support/mill.ts'
import { startMigratedPglite } from '../../support/pglite.ts'
import { numbered, orders } from '../../support/streams.ts'
import { until } from '../../support/until.ts'
import { createPool } from './pool.ts'
import { metrics } from '../../../src/metrics/index.ts'
import { expectAlerts } from '../../health/alerts.ts'

const SLOW = { tags: ['slow'] }
const ship = defineJob('ship')
const hang = (): Promise<never> => new Promise(() => {})

/** Each attempt enqueues a job, and the first then hangs. Returns the number of jobs. */
async function hangOnce(mill: Mill): Promise<number> {
  await mill.publish(orders, { n: 1 })
  const stop = new AbortController()
  let abandoned: Transaction | undefined
  const signals: AbortSignal[] = []
  const options = { as: 'a', lease: '2s', signal: stop.signal } as const
  await mill.consume(orders, options, async (_, tx, { signal }) => {
    signals.push(signal)
    await tx.enqueue(ship)
    abandoned ??= tx
    if (abandoned === tx) await hang()
    expect([signals[0]?.aborted, signal.aborted]).toEqual([true, false])
    await expect(abandoned.query('select 1')).rejects.toThrow('was rolled back')
    await expect(abandoned.enqueue(ship)).rejects.toThrow('was rolled back')
    stop.abort()
  })
  expect(await mill.streams.consumers(orders)).toMatchObject([{ lag: 0 }])
  return (await mill.jobs.count({ kind: ship })).value
}

test('a batch that hangs runs again, has its effect once, and cannot write later', async () => {
  await using bench = await setup()
  expect(await hangOnce(bench.mill)).toBe(1)
})

test('a batch that hangs twice rejects, but a statement may outlast the lease', SLOW, async () => {
  await using bench = await setup()
  const { mill } = bench
  await mill.publish(orders, { n: 1 })
  await expect(mill.consume(orders, { as: 'a', lease: '500ms' }, hang)).rejects.toThrow('twice')
  const stop = new AbortController()
  await mill.consume(orders, { as: 'a', lease: '2s', signal: stop.signal }, async (_, tx) => {
    stop.abort()
    await Promise.all([tx.query('select 1'), tx.query('select pg_sleep(2.2)')])
  })
  expect(await mill.streams.consumers(orders)).toMatchObject([{ lag: 0 }])
})

test.for(['a library’s', 'an embedded'])(
  'a long batch in %s transaction is logged, and still commits',
  SLOW,
  async (type) => {
    let log = ''
    const warn = (...parts: unknown[]): void => void (log += JSON.stringify(parts))
    const logger: Logger = { warn, error() {}, info() {}, debug() {} }
    await using bench = await setup({ logger })
    await using database = type === 'an embedded' ? await startMigratedPglite() : undefined
    await using mill = database ? await open(database, { migrate: 'auto', logger }) : bench.mill
    await mill.publish(orders, { n: 1 })
    const stop = new AbortController()
    const library = database ? {} : { transaction: await createPool() }
    await mill.consume(
      orders,
      { as: 'a', lease: '500ms', ...library, signal: stop.signal },
      async () => {
        await until(() => log.includes('blocks its consumer'))
        stop.abort()
      },
    )
    expect(await mill.streams.consumers(orders)).toMatchObject([{ lag: 0 }])
  },
)

test('a running consumer with old events is reported only while its offset does not advance', async () => {
  await using scene = await openScene()
  const { mill, sql } = scene
  await mill.publishMany(orders, numbered(1, 3))
  await mill.streams.read(orders)
  await mill.streams.save(orders, 'a', 1)
  await sql.query(`update consumers set holder = 'another', lease_ends_at = '2200-01-01'`)
  mill.advance('20m')
  expect(await mill.health.attention()).toEqual([])
  mill.advance('1m')
  const stuck = { rule: 'consumer-stuck', level: 'warning', subject: 'orders' }
  expect(await mill.health.attention()).toMatchObject([stuck])
  expectAlerts([await metrics(mill).text()], ['ConsumerStuck'], '.*')
  await mill.streams.save(orders, 'a', 2)
  mill.advance('1m')
  expect(await mill.health.attention()).toEqual([])
})
