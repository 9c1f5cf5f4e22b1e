import { Pool } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { CancelledError, defineJob, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'
import { warningsInto } from '../../support/warnings.ts'

const refund = defineJob('refund', { input: typed<unknown>() })
const order = defineJob('order', { whenCancelled: refund })

// Without notifications, and with a clock that stands still, only the lease can tell the worker of a cancel.
const unnotified = (warnings: string[]) =>
  manualSetup({ wake: 'poll', logger: warningsInto(warnings) })

function poolOf(t: Setup): Pool {
  const pool = new Pool({ connectionString: t.url })
  onTestFinished(() => pool.end())
  return pool
}

async function untilEnded(t: Setup, id: string) {
  await until(async () => !/pending|running/.test(String((await t.mill.jobs.get(id))?.state)))
  return t.mill.jobs.get(id)
}

for (const [owner, failures] of [
  ['the worker', 1],
  ['the worker', 5],
  ['a library', 1],
  ['a library', 5],
] as const) {
  test(
    `no step starts in a transaction of ${owner} after a cancel, with ${failures} attempts`,
    slowUnless(owner === 'the worker' ? failures === 5 : failures === 1),
    async () => {
      const warnings: string[] = []
      await using t = await unnotified(warnings)
      const pool = poolOf(t)
      const ran: string[] = []
      let signal: AbortSignal | undefined
      function step(run: Run<typeof order>, name: string) {
        const fn = async () => void ran.push(name)
        const options = { retry: { failures } }
        return owner === 'a library'
          ? run.transaction(name, pool, fn, options)
          : run.transaction(name, fn, options)
      }
      const { id } = await t.mill.enqueue(order)
      const worker = () =>
        t.mill.worker().handle(order, async (_, run) => {
          signal = run.signal
          await step(run, 'before')
          if (run.number === 1) await t.mill.jobs.cancel(id, { by: 'ada' })
          await Promise.all([step(run, 'after'), step(run, 'after too')]).catch(() =>
            ran.push('catch'),
          )
        })
      await worker().start()

      expect(await untilEnded(t, id)).toMatchObject({ state: 'cancelled', failures: 0 })
      expect(ran).toEqual(['before'])
      expect(signal?.reason).toEqual(new CancelledError(id, 'ada'))
      expect(await t.mill.jobs.count({ kind: refund })).toMatchObject({ value: 1 })
      expect(warnings).toEqual([])

      // The refused steps have used no attempt.
      await t.sql.query(
        `delete from ready where kind = 'refund'; update finished set hook_id = null`,
      )
      await t.mill.jobs.retry(id)
      await worker().start()
      expect(await untilEnded(t, id)).toMatchObject({ state: 'completed' })
      expect(ran.toSorted()).toEqual(['after', 'after too', 'before'])
    },
  )
}

test.each([
  { isPaid: true, isRewritten: false, status: 'expired', warned: 1 },
  { isPaid: true, isRewritten: true, status: 'paid', warned: 0 },
  { isPaid: false, isRewritten: false, status: 'expired', warned: 0 },
  { isPaid: false, isRewritten: true, status: 'expired', warned: 0 },
])('a final transaction commits, and warns after a cancel: %o', async (each) => {
  const warnings: string[] = []
  await using t = await unnotified(warnings)
  const pool = poolOf(t)
  await t.sql.query(`create table orders as select 'open' as status`)
  const condition = each.isRewritten ? `status = 'open'` : 'true'
  const { id } = await t.mill.enqueue(order)
  await t.mill
    .worker()
    .handle(
      order,
      async (_, run) => {
        if (each.isPaid)
          await t.sql.query(`update orders set status = 'paid'; select cancel_job('${id}')`)
        await run.transaction(pool, async (tx) => {
          await tx.query(`update ${t.schema}.orders set status = 'expired' where ${condition}`)
          run.signal.throwIfAborted()
        })
      },
      { allow: each.isRewritten ? ['transaction-after-cancel'] : [] },
    )
    .start()

  expect(await untilEnded(t, id)).toMatchObject({ state: 'completed' })
  expect((await t.sql.query('table orders')).rows).toEqual([{ status: each.status }])
  expect(warnings.filter((text) => text.includes('conditional'))).toHaveLength(each.warned)
})
