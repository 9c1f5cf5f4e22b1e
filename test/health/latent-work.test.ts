import type { QueueLimits } from 'millrace'
import { metrics } from 'millrace/metrics'
import { testMill } from 'millrace/testing'
import type { TestMill } from 'millrace/testing'
import { expect, test } from 'vitest'
import { poolOfFile } from '../support/file-database.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { parseWantedSlots, wantedSlots } from '../support/wanted-slots.ts'
import {
  handlers,
  hooked,
  inTransaction,
  keyed,
  order,
  parent,
  plain,
  rerun,
  serial,
} from '../torture/monitoring/application.ts'
import type { Task } from '../torture/monitoring/application.ts'
import { expectAlerts } from './alerts.ts'

const newMill = async () => testMill({ database: await poolOfFile(), logger: false })
const task = (does: Task['does'] = 'complete', key = 'a'): Task => ({ key, does })
const slow = { tags: ['slow'] }

async function noWorker(mill: TestMill) {
  return (await mill.health.attention()).filter(({ rule }) => rule === 'no-worker')
}

async function assertLatent(mill: TestMill, slots: Record<string, number>): Promise<void> {
  const scrape = await metrics(mill).text()
  expect(parseWantedSlots(scrape)).toEqual(slots)
  expect(await noWorker(mill)).toMatchObject(
    Object.keys(slots).map((subject) => ({ subject, level: 'warning' })),
  )
  if (Object.keys(slots).length > 0) expectAlerts([scrape], ['NoWorker'])
}

test('each free outbox key wants a slot, also while a worker for other kinds runs', async () => {
  await using mill = await newMill()
  await mill
    .worker()
    .handle(plain, () => undefined)
    .start()
  await until(async () => (await mill.workers.list()).length)
  for (const key of ['secret', 'secret', 'b']) await mill.send(keyed, task('complete', key))
  await assertLatent(mill, { keyed: 2 })
  expect(JSON.stringify(await noWorker(mill))).not.toContain('secret')
  expect((await mill.jobs.stats()).total.due.value).toBe(0)
})

test('newer delayed messages do not hide a due one', slow, async () => {
  await using mill = await newMill()
  await mill.send(keyed, task())
  await Promise.all(
    Array.from({ length: 200 }, (_, n) =>
      mill.send(keyed, task('complete', `key ${n}`), { delay: '1d' }),
    ),
  )
  await assertLatent(mill, { keyed: 1 })
})

test('a free key wants a slot on the embedded database', slow, async () => {
  await using mill = await testMill()
  await mill.send(keyed, task())
  await assertLatent(mill, { keyed: 1 })
})

test('keys that are halted, retrying, delayed or paused want none', async () => {
  await using mill = await newMill()
  await mill.send(keyed, task('give-up', 'halted'))
  await mill.send(keyed, task('fail', 'retrying'))
  await mill.drain(handlers)
  await mill.send(keyed, task('complete', 'delayed'), { delay: '1m' })
  await mill.queues.pause('keyed', { group: 'paused' })
  for (const key of ['halted', 'retrying', 'delayed', 'paused'])
    await mill.send(keyed, task('complete', key))
  await assertLatent(mill, {})
  mill.advance('1m')
  await assertLatent(mill, { keyed: 1 })
  await mill.queues.pause('keyed')
  await assertLatent(mill, {})
})

test('a key wants a slot after its first messages were cancelled', slow, async () => {
  await using mill = await newMill()
  const ids: string[] = []
  while (ids.length < 13) ids.push((await mill.send(keyed, task('fail'))).id)
  await mill.drain(handlers)
  await inTransaction(mill, (tx) => tx.jobs.cancel(ids.slice(0, -1)))
  await assertLatent(mill, { keyed: 1 })
})

const SHARED_SLOTS: readonly (readonly [QueueLimits, number])[] = [
  [{ concurrency: 3 }, 3],
  [{ perGroup: { concurrency: 2 } }, 4],
  [{ rate: { limit: 1, per: '1h' } }, 1],
]

for (const [limits, slots] of SHARED_SLOTS) {
  test(
    `with ${JSON.stringify(limits)}, free keys and a due job share ${slots} slots and one error`,
    slowUnless('concurrency' in limits),
    async () => {
      await using mill = await newMill()
      await mill.queues.limit('keyed', limits)
      await mill.enqueue(plain, task(), { queue: 'keyed', group: 'g0' })
      for (let n = 0; n < 6; n += 1)
        await mill.send(keyed, task('complete', `k${n}`), { group: `g${n % 2}` })
      expect(await wantedSlots(mill)).toEqual({ keyed: slots })
      expect(await noWorker(mill)).toMatchObject([{ level: 'error' }])
    },
  )
}

test('signals from a transaction want one slot, and only if they wake the workflow', async () => {
  await using mill = await newMill()
  const { id } = await mill.enqueue(order, task('sleep'))
  const signal = () => inTransaction(mill, (tx) => tx.signal(order, id, 'paid', 1))
  await mill.drain(handlers)
  await signal()
  await signal()
  await assertLatent(mill, { order: 1 })
  await mill.drain(handlers)
  await signal()
  await assertLatent(mill, {})
})

test('an expired job wants a slot only for its hook', async () => {
  await using mill = await newMill()
  for (const kind of [plain, hooked]) await mill.enqueue(kind, task(), { expires: '1m' })
  mill.advance('1m')
  await assertLatent(mill, { hook: 1 })
})

test('the parent of an expired child wants a slot', slow, async () => {
  await using mill = await newMill()
  await mill.enqueue(parent, task('pause'))
  await mill.drain(handlers)
  await mill.queues.pause('hook')
  await assertLatent(mill, {})
  mill.advance('1h')
  await assertLatent(mill, { parent: 1 })
})

test('a group wants a slot when the job that holds it has expired', slow, async () => {
  await using mill = await newMill()
  await mill.enqueue(serial, task('fail'), { expires: '1m' })
  await mill.drain(handlers)
  await mill.enqueue(serial, task())
  expect(await wantedSlots(mill)).toEqual({})
  mill.advance('1m')
  expect(await wantedSlots(mill)).toEqual({ serial: 1 })
})

test('a rerun wants a slot once its predecessor is cancelled', slow, async () => {
  await using mill = await newMill()
  const { id } = await mill.enqueue(rerun, task('sleep'))
  await mill.drain(handlers)
  await mill.enqueue(rerun, task())
  await assertLatent(mill, {})
  await inTransaction(mill, (tx) => tx.jobs.cancel(id))
  await assertLatent(mill, { rerun: 1 })
})

test(
  'an unconfirmed suspension wants a slot without a finding, and not forever',
  slow,
  async () => {
    await using mill = await newMill()
    const work = () => mill.worker().use(handlers).run({ until: 'idle' })
    await mill.enqueue(plain, task('sleep'))
    await work()
    expect(await wantedSlots(mill)).toEqual({ plain: 1 })
    expect(await noWorker(mill)).toEqual([])
    for (let starts = 0; starts < 3; starts += 1) await work()
    expect(await wantedSlots(mill)).toEqual({})
  },
)
