// @module-tag slow
import { defineJob, GiveUp, typed } from 'millrace'
import { expect, test } from 'vitest'
import type { Mill } from '../../../src/mill.ts'
import { liveHeap } from '../../support/heap.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

// By then V8 has compiled what it will: half a megabyte of code comes after the first 4 000.
const WARM_UP = 20_000
const JOBS = 20_000

const noop = defineJob('noop', { input: typed<{ number: number }>() })

test('a worker keeps no memory of the jobs it ran: its heap after 40 000 is what it was after 20 000', async () => {
  await using t = await setup()
  let runs = 0
  const worker = t.mill.worker({ concurrency: 100 }).handle(noop, ({ number }, run) => {
    runs += 1
    // A signal is created only for handlers that use it.
    if (run.signal.aborted || number % 20 === 0) throw new GiveUp('some end badly')
  })
  await worker.start()

  const drained = async (jobs: number): Promise<void> => {
    const goal = runs + jobs
    await enqueueInBatches(t.mill, jobs)
    await until(() => runs === goal, { ms: 120_000 })
    await until(async () => {
      const { rows } = await t.sql.query('select from leases limit 1')
      return rows.length === 0
    })
  }
  await drained(WARM_UP)
  const early = liveHeap()
  await drained(JOBS)
  // Under 10 bytes when this test was written; an id that is kept takes 50, a run a kilobyte and more. The last
  // batch may be written and its response still be on its way.
  await expect.poll(() => (liveHeap() - early) / JOBS).toBeLessThan(30)
  await worker.stop()
})

/** In small calls, so that their results can soon be freed. */
async function enqueueInBatches(mill: Mill, jobs: number): Promise<void> {
  for (let first = 0; first < jobs; first += 1_000) {
    const numbers = Array.from({ length: 1_000 }, (_, index) => ({ number: first + index }))
    await mill.enqueueMany(noop, numbers)
  }
}
