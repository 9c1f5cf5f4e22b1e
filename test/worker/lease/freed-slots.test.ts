import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const feed = defineJob('feed', { input: typed<string>() })

test.each([false, true])(
  'a forced cancel frees the slot of a hung handler (after a normal cancel: %s)',
  async (isSecond) => {
    await using bench = await manualSetup()
    const { mill } = bench
    using runs = gate()
    const { id } = await mill.enqueue(feed, 'hung')
    await mill.enqueue(feed, 'next')
    await mill.enqueue(feed, 'last')
    const worker = mill.worker({ concurrency: 1 }).handle(feed, runs.enter)
    await worker.start()
    await until(() => runs.now)
    if (isSecond) await mill.jobs.cancel(id)
    await mill.jobs.cancel(id, { force: true })
    await until(() => runs.now === 2)
    expect(runs.names).toEqual(['hung', 'next'])
    expect(worker.running).toHaveLength(1)
    runs.open()
    await worker.stop()
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
  },
)

test(
  'a hung handler whose job another worker took keeps its slot for one more lease',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, sql, clock } = bench
    using runs = gate()
    await mill.enqueueMany(feed, ['hung', 'next'])
    await mill.worker({ concurrency: 1 }).handle(feed, runs.enter).start()
    await until(() => runs.now)
    await sql.query(
      "update leases set worker = 'other', lease_ends_at = lease_ends_at + interval '1 day'",
    )
    const lostAt = clock.now()
    await until(() => {
      clock.advance(2_000)
      return runs.now === 2
    })
    expect(clock.now() - lostAt).toBeGreaterThanOrEqual(60_000)
  },
)
