import { expect, test } from 'vitest'
import { defineJob, defineStream, typed } from 'millrace'
import type { Mill } from 'millrace'
import { tracing } from 'millrace/otel'
import { collect } from '../support/collect.ts'
import { setup } from '../support/mill.ts'
import { startOpenTelemetry } from '../support/open-telemetry.ts'
import { runSql } from '../support/sql.ts'
import { warningsInto } from '../support/warnings.ts'
import { freshMember, setupFleet } from './setup.ts'

const ship = defineJob('ship', { retry: { failures: 1 } })

async function twoMembers() {
  const members = { acme: await freshMember(), globex: await freshMember() }
  const fleet = await setupFleet({ members, connections: 6 })
  return { fleet, members, acme: await fleet.get('acme'), globex: await fleet.get('globex') }
}

test('the SQL functions of a member use the kinds of that member', { tags: ['slow'] }, async () => {
  const { members, acme, globex } = await twoMembers()
  const seen: string[] = []
  for (const [queue, mill] of Object.entries({ acme, globex })) {
    expect(await mill.kinds.list()).toEqual([])
    await mill
      .worker()
      .handle(
        defineJob('bill', { queue }),
        (_input, run) => void seen.push(`${run.member} ${run.queue}`),
      )
      .start()
    await expect.poll(() => mill.kinds.list()).toHaveLength(1)
  }
  for (const { database, schema } of Object.values(members))
    await runSql(database, `select ${schema}.add_job('bill')`)
  await expect.poll(() => seen.toSorted()).toEqual(['acme acme', 'globex globex'])
})

test('jobs with the same id have their own output', { tags: ['slow'] }, async () => {
  const { fleet, acme, globex } = await twoMembers()
  const report = defineJob('report', { output: typed<string>() })
  const { id } = await acme.enqueue(report)
  await globex.enqueue(report, undefined, { id })
  const follow = async (mill: Mill) =>
    (await collect(mill.jobs.follow(report, id))).flatMap((event) =>
      event.type === 'data' ? [event.data] : [],
    )
  const outputs = Promise.all([follow(acme), follow(globex)])
  await fleet
    .worker()
    .handle(report, (_input, run) => run.emit(String(run.member)))
    .start()
  expect(await outputs).toEqual([['acme'], ['globex']])
  expect(await globex.kinds.list()).toHaveLength(1)
})

test('schedules with the same name fire in their own members', { tags: ['slow'] }, async () => {
  const { fleet, acme, globex } = await twoMembers()
  const kind = defineJob('sweep', { input: typed<string>() })
  const seen = new Set<string>()
  for (const [input, mill] of Object.entries({ acme, globex }))
    await mill.schedule('sweep', { every: '1s', kind, input, overlap: 'allow' })
  await fleet
    .worker()
    .handle(kind, (input, run) => void seen.add(`${run.member} ${input}`))
    .start()
  await expect.poll(() => [...seen].toSorted()).toEqual(['acme acme', 'globex globex'])
})

test('a lock belongs to one member, and outlives the client of another', async () => {
  const { fleet, acme, globex } = await twoMembers()
  expect(await acme.tryLock('import', { ttl: '10m' })).toBeTruthy()
  expect(await globex.tryLock('import', { ttl: '10m' })).toBeTruthy()
  await acme.close()
  expect(await globex.tryLock('import', { ttl: '10m' })).toBeFalsy()
  expect(await (await fleet.get('acme')).tryLock('import', { ttl: '10m' })).toBeTruthy()
})

test('a channel belongs to one member, and outlives the client of another', async () => {
  const { acme, globex } = await twoMembers()
  const prices = globex.listen('prices')
  await Promise.all([prices.ready(), acme.listen('prices').ready()])
  await acme.notify('prices', 'acme')
  await acme.close()
  await globex.notify('prices', 'globex')
  expect((await prices[Symbol.asyncIterator]().next()).value).toMatchObject({ payload: 'globex' })
})

test(
  'consumers with the same name read the events of their own members',
  { tags: ['slow'] },
  async () => {
    const { acme, globex } = await twoMembers()
    const orders = defineStream('orders', { data: typed<string>() })
    const stop = new AbortController()
    const seen: string[] = []
    const consumers = Object.entries({ acme, globex }).map(async ([name, mill]) => {
      await mill.publish(orders, name)
      await mill.consume(orders, { as: 'billing', signal: stop.signal }, async (events) => {
        seen.push(...events.map(({ offset, data }) => `${name} ${offset} ${data}`))
        if (seen.length >= 2) stop.abort()
      })
    })
    await Promise.all(consumers)
    expect(seen.toSorted()).toEqual(['acme 1 acme', 'globex 1 globex'])
  },
)

async function runDeadJob(mill: Mill): Promise<void> {
  await mill
    .worker()
    .handle(ship, () => Promise.reject(new Error('card declined')))
    .start()
  await mill.jobs.wait((await mill.enqueue(ship)).id)
}

test(
  'logs and spans name the member, and logs outside of a fleet name the schema',
  { tags: ['slow'] },
  async () => {
    await using otel = startOpenTelemetry()
    const errors: object[] = []
    const logger = { ...warningsInto([]), error: (facts: object) => void errors.push(facts) }
    const fleet = await setupFleet({ logger, tracing: tracing() })
    await fleet.get('acme')
    await runDeadJob(await fleet.get('globex'))
    await fleet.close()
    for (const name of ['send ship', 'process ship'])
      expect(otel.span(name).attributes['messaging.millrace.member']).toBe('globex')
    await using t = await setup({ logger })
    await runDeadJob(t.mill)
    await expect.poll(() => errors).toMatchObject([{ member: 'globex' }, { schema: t.schema }])
  },
)
