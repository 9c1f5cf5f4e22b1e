import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { ClosedError, defineJob, InvalidOptionError } from '../../src/index.ts'
import type { Fleet, FleetMembers, Mill } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { gate } from '../support/gate.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { freshMember, setupFleet } from './setup.ts'
import { stoppedClock, task } from './worker-setup.ts'

const charge = defineJob('charge', { retry: { failures: 1, crashes: 1 } })

/** Starts a run of `acme`. It calls `work` at `finish`, which returns the states of that member's jobs. */
async function startRun(work: (fleet: Fleet, mill: Mill) => Promise<unknown>) {
  const first = { acme: await freshMember(), globex: await freshMember() }
  let members: FleetMembers = first
  const clock = stoppedClock()
  const fleet = await setupFleet({ members: () => members }, clock)
  const mill = await fleet.get('acme')
  const runs = gate()
  onTestFinished(runs.open)
  await mill.enqueue(charge)
  await fleet
    .worker({ abort: 'after-grace', grace: '5m' })
    .handle(charge, async () => void (await runs.enter('run').then(() => work(fleet, mill))))
    .start()
  await until(() => runs.now === 1)
  let refreshed: Promise<void> | undefined
  return {
    ...first,
    fleet,
    mill,
    clock,
    async change(next: FleetMembers) {
      // It ends at once, or the new client's listener would handle the same messages.
      const listening = collect(mill.listen('news'))
      members = next
      refreshed = fleet.refresh()
      await listening
    },
    async finish(closed = refreshed) {
      runs.open()
      await closed
      const { database, schema } = first.acme
      const jobs = await runSql(database, `select state from ${schema}.all_jobs order by kind`)
      return jobs.map(({ state }) => state)
    },
  }
}

test('only the runs of a removed member still get its client', { tags: ['slow'] }, async () => {
  const run = await startRun(async (fleet) => (await fleet.get('acme')).enqueue(task, undefined))
  await run.change({})
  await expect(run.fleet.get('acme')).rejects.toThrow(InvalidOptionError)
  expect(() => run.mill.worker()).toThrow(ClosedError)
  run.clock.advance(1_000)
  expect(await run.finish()).toEqual(['completed', 'pending'])
})

test(
  "a run does not write to the schema that has taken over its member's name",
  { tags: ['slow'] },
  async () => {
    const run = await startRun(async (fleet) => (await fleet.get('acme')).enqueue(task, undefined))
    await run.change({ acme: run.globex })
    expect(await run.finish()).toEqual(['completed', 'pending'])
  },
)

test(
  'after a change of password, a run gets the new client, and the old ones work for its whole grace period',
  { tags: ['slow'] },
  async () => {
    const run = await startRun(async (fleet, mill) => {
      expect(await fleet.get('acme')).not.toBe(mill)
      await mill.enqueueMany(task, [undefined])
      await other.withLock('ledger', { ttl: '1m' }, () => undefined)
    })
    const other = await run.fleet.get('globex')
    const database = Object.assign(new URL(run.acme.database), { password: 'new' }).href
    await run.change({ acme: { ...run.acme, database }, globex: { ...run.globex, database } })
    run.clock.advance(26_000)
    expect(await run.finish()).toEqual(['completed', 'pending'])
  },
)

test('a run that awaits the removal of its own member does not wait for itself', async () => {
  const run = await startRun((fleet) => fleet.refresh())
  await run.change({})
  expect(await run.finish()).toEqual(['completed'])
})

test(
  "a handler can enqueue in the application's transaction while its client closes",
  { tags: ['slow'] },
  async () => {
    const run = await startRun((_, mill) => mill.in(client).enqueue(task, undefined).then(commit))
    const client: Client = new Client(run.acme.database)
    const commit = (): Promise<unknown> => client.query('commit')
    await client.connect()
    onTestFinished(() => client.end())
    await client.query('begin')
    expect(await run.finish(run.mill.close())).toEqual(['completed', 'pending'])
  },
)
