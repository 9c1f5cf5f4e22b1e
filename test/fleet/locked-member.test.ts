import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob } from 'millrace'
import { gate } from '../support/gate.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { freshMember, setupFleet } from './setup.ts'

const bill = defineJob('bill')

test('the only member of a database may use all its sessions', async () => {
  const fleet = await setupFleet({ members: { acme: await freshMember() }, connections: 5 })
  using inside = gate()
  await (await fleet.get('acme')).enqueueMany(bill, [undefined, undefined])
  await fleet
    .worker({ concurrency: 2 })
    .handle(bill, (_, run) => run.transaction(() => inside.enter('bill')))
    .start()
  await expect.poll(() => inside.now).toBe(2)
})

// The fleet has three sessions for transactions, and acme has four jobs.
test.each([
  { spared: 'a session', concurrency: 8, limit: undefined, running: 4 },
  { spared: 'the slots beyond its limit', concurrency: 3, limit: 2, running: 2 },
])(
  'a member whose transactions wait for a lock leaves $spared to the others',
  { tags: ['slow'] },
  async ({ concurrency, limit, running }) => {
    const members = { acme: await freshMember(), globex: await freshMember() }
    const fleet = await setupFleet({ members, connections: 6 })
    const [acme, globex] = [await fleet.get('acme'), await fleet.get('globex')]
    if (limit !== undefined) await acme.queues.limit('default', { concurrency: limit })
    const locker = new Client(members.acme.database)
    await locker.connect()
    onTestFinished(() => locker.end())
    await locker.query(`select pg_advisory_lock(hashtext('acme'))`)
    const worker = fleet.worker({ concurrency }).handle(bill, (_, run) =>
      run.transaction(async (tx) => {
        await tx.query('select pg_advisory_xact_lock(hashtext($1))', [run.member])
      }),
    )
    await worker.start()
    const blocked = await acme.enqueueMany(
      bill,
      Array.from({ length: 4 }, () => undefined),
    )
    const waiting = `select from pg_stat_activity where wait_event = 'advisory' and datname = current_database()`
    await until(
      async () =>
        worker.running.length === running &&
        (await runSql(members.acme.database, waiting)).length >= 2,
    )

    const { id } = await globex.enqueue(bill)
    await until(async () => (await globex.jobs.get(id))?.state === 'completed')

    await locker.query('select pg_advisory_unlock_all()')
    for (const job of blocked)
      expect(await acme.jobs.wait(job.id)).toMatchObject({ state: 'completed', run: 1 })
  },
)
