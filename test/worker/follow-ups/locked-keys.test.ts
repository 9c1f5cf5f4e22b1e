import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { countRows, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'

const order = defineJob('order', { input: typed<number>() })
const recount = defineJob('recount', { dedup: 'all' })
const other = defineJob('other')

for (const hasOther of [true, false]) {
  test(
    `follow-ups that wait for an open transaction stop only their own kind (another kind: ${hasOther})`,
    slowUnless(hasOther),
    async () => {
      await using bench = await setup()
      const { mill, sql, schema } = bench
      using noticed = notices(schema)
      const app = await bench.session()
      await app.query('begin')
      await mill.in(app).enqueue(recount)
      await mill.enqueueMany(order, Array.from({ length: 20 }).keys())
      let started = 0
      const worker = mill.worker({ concurrency: 1, ahead: 0 }).handle(order, (_input, run) => {
        started += 1
        return run.enqueue(recount)
      })
      await (hasOther ? worker.handle(other, () => {}) : worker).start()
      await until(() => noticed.messages.some((text) => text.includes('waits for a lock')))
      if (hasOther) {
        const { id } = await mill.enqueue(other)
        await until(async () => (await mill.jobs.get(id))?.state === 'completed')
      }
      for (const input of [20, 21, 22]) await mill.enqueue(order, input)
      expect(started).toBeLessThanOrEqual(5)
      await app.query('commit')
      await until(async () => (await countRows(sql, schema)).finished === 23 + Number(hasOther))
      expect(started).toBe(23)
    },
  )
}
