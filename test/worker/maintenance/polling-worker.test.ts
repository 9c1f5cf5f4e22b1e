import { expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from '../../../src/index.ts'
import { listen } from '../../support/hints.ts'
import { manualSetup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { orders } from '../../support/streams.ts'
import { claimWithSql } from '../../support/transitions.ts'

const IDLE = { until: 'idle' } as const
const own = defineJob('own')
const other = defineJob('other')
const message = typed<number>()
const dueQueues = (hints: readonly string[]): Set<string> =>
  new Set(hints.flatMap((hint) => /^due \S+ (.+)/.exec(hint)?.[1] ?? []))

async function expireLease({ mill, sql }: Setup): Promise<void> {
  const { id } = await mill.enqueue(other, undefined, { queue: 'recovered' })
  await claimWithSql(sql, id)
  await sql.query(`update leases set started_at = '2025-01-01', lease_ends_at = '2025-01-02'`)
}

test('a polling worker announces what its maintenance makes due, but not what it enqueues', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  const { mill } = t
  const review = defineJob('review', { queue: 'woken', signals: { decided: message } })
  const { id } = await mill.enqueue(review)
  await mill
    .worker()
    .handle(review, async (_, run) => void (await run.waitFor('decided')))
    .run(IDLE)

  const received = await listen(t)
  await t.sql.query('begin')
  await mill.in(t.sql).signal(review, id, 'decided', 1)
  await t.sql.query('commit')
  await expireLease(t)
  await mill.schedule('plain', { every: '1m', kind: other, queue: 'plain', overlap: 'allow' })
  await mill.schedule('keyed', { every: '1m', kind: other, queue: 'keyed', dedup: 'a' })
  await mill.send(
    defineOutbox('mails', { message, queue: 'released', key: () => 'a', onDead: 'continue' }),
    1,
  )
  await mill.publish(orders, { n: 1 })
  await mill.enqueue(own)
  expect(await received()).toEqual(['schedules', 'schedules'])

  t.clock.advance(61_000)
  await mill
    .worker()
    .handle(own, async (_, run) => {
      await run.transaction(async (tx) => void (await tx.enqueue(other)))
    })
    .deliver(defineOutbox('hooks', { message }), () => {})
    .run(IDLE)
  const hints = await received()
  expect(dueQueues(hints)).toEqual(new Set(['plain', 'keyed', 'recovered', 'released', 'woken']))
  expect(hints).toContain(`sequenced 1 ${orders.name}`)
})

test('the maintenance of mill.claim notifies too', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  await expireLease(t)
  const received = await listen(t)
  await t.mill.claim({ kinds: [own] })
  expect(dueQueues(await received())).toEqual(new Set(['recovered']))
})
