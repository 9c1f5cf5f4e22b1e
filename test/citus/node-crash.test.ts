import { afterAll, expect, test } from 'vitest'
import { defineJob, defineStream, typed } from '../../src/index.ts'
import { startCluster } from './cluster.ts'
import { createShop, eventually } from './two-phase-shop.ts'

const cluster = await startCluster()
afterAll(() => cluster.close())
const shop = await createShop(cluster)
const [node] = cluster.nodes

test.each(['commit', 'next statement'])(
  'a consumer repeats a batch whose node crashed before the %s',
  async (next) => {
    const { mill } = await shop.open()
    const sales = defineStream('sales', { data: typed<number>() })
    const repeated = Promise.withResolvers<void>()
    let calls = 0
    await mill.publish(sales, 1)

    const consuming = mill.consume(sales, { as: 'orders' }, async (_, tx) => {
      calls += 1
      if (calls === 2) await node.start().then(repeated.resolve)
      await shop.order(tx, next)
      if (calls === 1) await node.crash()
      if (next !== 'commit') await shop.order(tx, 'second')
    })
    await Promise.race([consuming, repeated.promise])

    await eventually(async () => expect(await shop.count(next)).toBe(1))
  },
)

test('run.transaction reports such a crash as a lost connection, and the next run writes once', async () => {
  const { mill } = await shop.open()
  const ship = defineJob('ship')
  const errors: unknown[] = []
  const { id } = await mill.enqueue(ship)

  await mill
    .worker()
    .handle(ship, (_, run) =>
      run
        .transaction(async (tx) => {
          await shop.order(tx, 'job')
          if (errors.length === 0) await node.crash()
        })
        .catch(async (error: unknown) => {
          if (errors.push(error) === 1) await node.start()
          throw error
        }),
    )
    .start()
  await mill.jobs.wait(id, { timeout: '2m' })

  expect(errors[0]).toMatchObject({ statement: 'commit', retryable: true, outcomeUnknown: true })
  expect(await shop.count('job')).toBe(1)
})

test("an internal error of a node's deferred trigger ends the consumer", async () => {
  await cluster.coordinator.sql(`create table audited (id int)`)
  await cluster.coordinator.sql(`select create_distributed_table('audited', 'id')`)
  await cluster.coordinator.sql(
    `create function refuse() returns trigger language plpgsql as $$ begin raise 'bad row' using errcode = 'XX000'; end $$`,
  )
  await cluster.coordinator.sql(
    `do $$ begin
      set local citus.enable_unsafe_triggers = on;
      create constraint trigger refuse after insert on audited initially deferred for each row execute function refuse();
    end $$`,
  )
  const { mill } = await shop.open()
  const audits = defineStream('audits', { data: typed<number>() })
  await mill.publish(audits, 1)

  const consuming = mill.consume(audits, { as: 'audit' }, async (_, tx) => {
    await tx.query('insert into audited values (1)')
  })

  await expect(consuming).rejects.toThrow('bad row')
})
