import { defineJob, typed } from 'millrace'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const ship = defineJob('ship', {
  input: typed<number>(),
  queue: 'orders',
  group: (order) => `order-${100_000 + order}`,
  limits: { concurrency: 50, perGroup: { concurrency: 1 } },
})

test('every page responds, and stays small, with 200 000 groups in a queue', async () => {
  await using t = await setup()
  const { mill } = t
  for (let from = 0; from < 200_000; from += 10_000)
    await mill.enqueueMany(
      ship,
      Array.from({ length: 10_000 }, (_, at) => from + at),
    )
  const { id } = await mill.enqueue(ship, 199_999)
  await t.sql.query('analyze ready, jobs')
  await mill.claim({ kinds: [ship], limit: 50, lease: '10m' })
  const board = boardOf(mill)
  const queue = 'orders'
  const reads = [
    'overview',
    'doctor',
    'queues',
    'queues/next?queue=orders',
    'workers',
    'jobs?queue=orders',
    `jobs/${id}`,
  ]
  for (const route of [...reads.map((each) => `api/${each}`), 'metrics']) {
    const { status, text } = await board.get(route)
    expect([route, status, text.length < 50_000]).toEqual([route, 200, true])
  }
  const groups = await board.post('api/queues/groups', { queue, from: 'order-299998' })
  expect(groups.json).toMatchObject({
    groups: [{ group: 'order-299998' }, { group: 'order-299999' }],
    next: null,
  })
  const jobs = await board.post('api/jobs/query', { queue, group: 'order-299999', limit: 1 })
  expect(jobs.json).toMatchObject({ items: [{ id }] })
})
