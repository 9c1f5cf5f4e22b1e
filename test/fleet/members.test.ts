// @module-tag slow
import { inspect } from 'node:util'
import { expect, test, vi } from 'vitest'
import {
  ClosedError,
  DatabaseError,
  defineJob,
  InvalidOptionError,
  migrations,
  NotMigratedError,
  openFleet,
} from 'millrace'
import type { FleetMember, FleetMembers } from 'millrace'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { freshDatabase, postgresUrl } from '../support/database.ts'
import { gate } from '../support/gate.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { NOON } from '../support/mill.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { warningsInto } from '../support/warnings.ts'
import { freshMember, setupFleet } from './setup.ts'

const ship = defineJob('ship')
// Never connected to.
const database = 'postgres://app:s3cret@127.0.0.1/shop'
const never = (): Promise<FleetMembers> => new Promise(() => undefined)

test.each<readonly [message: string, options: unknown]>([
  ['pass { members', database],
  ['or a function', {}],
  ['or a function', { members: database }],
  ['or a function', { members: [{ database }] }],
  ['or a function', { members: () => new Map([['a', { database }]]) }],
  ['or a function', { members: Promise.resolve({}) }],
  ['set it on each member', { members: {}, schema: 'a' }],
  ['Did you mean connections', { members: {}, conections: 5 }],
  ['from 4', { members: {}, connections: 1 }],
  ['has no database', { members: { a: database } }],
  ['has no database', { members: { a: { url: database } } }],
  ['Expected a URL', { members: { a: { database: ` ${database}` } } }],
  ['Expected a URL', { members: { a: { database: null } } }],
  ['is not set', { members: { a: { database: { env: 'MILLRACE_UNSET' } } } }],
  ['Did you mean schema', { members: { a: { database, shema: 'a' } } }],
  ['expected a string', { members: { a: { database, schema: 7 } } }],
  [
    '"a" has the same database',
    { members: { a: { database }, b: { database, schema: 'millrace' } } },
  ],
  [
    '"a" has the same database',
    { members: { a: { database }, b: { database: 'postgresql://app@127.0.0.1:5432/shop' } } },
  ],
  [
    'same listenUrl',
    { members: { a: { database }, b: { database, schema: 'b', listenUrl: database } } },
  ],
  ['Remove one of the two', { wake: 'poll', members: { a: { database, listenUrl: database } } }],
])('bad options are rejected without a password: %s (%#)', async (message, options) => {
  const error: unknown = await Reflect.apply(openFleet, undefined, [options]).catch(
    (each: unknown) => each,
  )
  expect(error).toBeInstanceOf(InvalidOptionError)
  expect(String(error)).toContain(message)
  expect(inspect(error)).not.toContain('s3cret')
})

test('a member opens once, and again after its client was closed', async () => {
  const fleet = await setupFleet()
  const states = () => fleet.list().map(({ state }) => state)
  const opening = Promise.all([fleet.get('acme'), fleet.get('acme')])
  expect(states()).toEqual(['opening', 'closed'])
  const [acme, same] = await opening
  expect(same).toBe(acme)
  const globex = await fleet.get('globex')
  await acme.close()
  expect(states()).toEqual(['closed', 'open'])
  await globex.enqueue(ship)
  await (await fleet.get('acme')).enqueue(ship)
  await expect(fleet.get('constructor')).rejects.toThrow('no such member')
})

test('unknown names cause one lookup a second, which finds a member that was just added', async () => {
  const clock = createManualClock(NOON)
  const members = vi.fn<() => FleetMembers>(() => ({}))
  const fleet = await setupFleet({ members }, clock)
  await expect(fleet.get('other')).rejects.toThrow(InvalidOptionError)
  const results = Promise.allSettled(['acme', 'b', 'c'].map((name) => fleet.get(name)))
  clock.advance(999)
  members.mockReturnValue({ acme: await freshMember() })
  expect(members).toHaveBeenCalledTimes(2)
  clock.advance(1)
  expect((await results).map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected'])
  expect(members).toHaveBeenCalledTimes(3)
})

test('the list is read every 30 seconds, and stays if that fails or takes 10 seconds', async () => {
  const clock = createManualClock(NOON)
  const warnings: string[] = []
  const members = vi.fn<typeof never>().mockRejectedValueOnce(new Error('no directory'))
  await expect(openFleet({ members })).rejects.toThrow('no directory')
  members.mockResolvedValue({ a: { database } })
  const fleet = await setupFleet({ members, logger: warningsInto(warnings) }, clock)
  members.mockRejectedValueOnce(new Error('no directory')).mockImplementationOnce(never)
  await expect(fleet.refresh()).rejects.toThrow('no directory')
  clock.advance(30_000)
  await until(() => members.mock.calls.length === 4)
  clock.advance(10_000)
  await expect.poll(() => warnings).toEqual([expect.stringContaining('the last list stays')])
  expect(fleet.list()).toEqual([{ name: 'a', state: 'closed' }])
  members.mockResolvedValue({ b: { database } })
  clock.advance(20_000)
  await expect.poll(() => fleet.list()).toEqual([{ name: 'b', state: 'closed' }])
})

test('closing ends calls in progress and leaves no timer or connection', async () => {
  await using own = await freshDatabase(DEFAULT_TEMPLATE)
  const clock = createManualClock(NOON)
  const members = vi.fn<typeof never>(never).mockResolvedValueOnce({ a: { database: own.url } })
  const fleet = await setupFleet({ members }, clock)
  const refreshed = fleet.refresh()
  await until(() => members.mock.calls.length === 2)
  const calls = Promise.allSettled([refreshed, fleet.get('a'), fleet.get('unknown')])
  await fleet.close()
  for (const call of await calls) expect(call).toMatchObject({ reason: expect.any(ClosedError) })
  expect(() => fleet.worker()).toThrow('this fleet is closed')
  expect(clock.timers).toBe(0)
  const sessions = 'select from pg_stat_activity where datname = current_database()'
  await expect.poll(() => runSql(own.url, sessions)).toHaveLength(1)
})

test('the run of a removed member finishes, and its data stays', async () => {
  const acme = await freshMember()
  let members: FleetMembers = { acme }
  const fleet = await setupFleet({ members: () => members })
  using runs = gate()
  await fleet
    .worker()
    .handle(ship, () => runs.enter('run'))
    .start()
  const mill = await fleet.get('acme')
  await mill.enqueue(ship)
  await until(() => runs.now === 1)
  members = {}
  const refreshed = fleet.refresh()
  await until(() => fleet.list().length === 0)
  runs.open()
  await refreshed
  await expect(mill.enqueue(ship)).rejects.toThrow(ClosedError)
  expect(await runSql(acme.database, `select state from ${acme.schema}.all_jobs`)).toEqual([
    { state: 'completed' },
  ])
})

test('a changed address gets a new client, without the jobs', async () => {
  let acme: FleetMember = await freshMember()
  const fleet = await setupFleet({ members: () => ({ acme }) })
  const old = await fleet.get('acme')
  const { id } = await old.enqueue(ship)
  await fleet.refresh()
  expect(await fleet.get('acme')).toBe(old)
  acme = await freshMember()
  await fleet.refresh()
  await expect(old.enqueue(ship)).rejects.toThrow(ClosedError)
  expect(await (await fleet.get('acme')).jobs.get(id)).toBeFalsy()
})

test('a handler can use the fleet while it closes', async () => {
  const fleet = await setupFleet()
  using runs = gate()
  let id: string | undefined
  const worker = fleet.worker().handle(ship, async () => {
    await runs.enter('run')
    id = (await (await fleet.get('globex')).enqueue(ship)).id
  })
  await worker.start()
  await (await fleet.get('acme')).enqueue(ship)
  await until(() => runs.now === 1)
  const closed = fleet.close()
  runs.open()
  await closed
  expect(id).toBeDefined()
})

test('a member without tables is reported once, and opens at a refresh', async () => {
  await using empty = await freshDatabase()
  const warnings: string[] = []
  const fleet = await setupFleet({
    members: { late: { database: empty.url } },
    logger: warningsInto(warnings),
  })
  await expect(fleet.get('late')).rejects.toThrow(/migrate up .*--member late/)
  await fleet.refresh()
  expect(fleet.list()).toEqual([
    { name: 'late', state: 'failed', error: expect.any(NotMigratedError) },
  ])
  expect(warnings).toHaveLength(1)
  await using tables = migrations(empty.url)
  await tables.up()
  await fleet.refresh()
  expect(fleet.list()).toEqual([{ name: 'late', state: 'open' }])
  await fleet.close()
})

test('a database that is down at the start gets one warning, and its members open when it is back', async () => {
  await using down = await freshDatabase(DEFAULT_TEMPLATE)
  const allow = async (isAllowed: boolean) =>
    runSql(await postgresUrl(), `alter database ${down.name} allow_connections ${isAllowed}`)
  await allow(false)
  const clock = createManualClock(NOON)
  const warnings: string[] = []
  const members = {
    a: { database: down.url },
    b: { database: down.url, schema: 'b' },
    up: await freshMember(),
  }
  const fleet = await setupFleet({ members, logger: warningsInto(warnings) }, clock)
  await fleet
    .worker()
    .handle(ship, () => undefined)
    .start()
  await fleet.refresh()
  await expect(fleet.get('a')).rejects.toThrow(DatabaseError)
  expect(fleet.list().map(({ state }) => state)).toEqual(['failed', 'failed', 'open'])
  expect(warnings).toEqual([expect.stringContaining('cannot be reached')])
  await allow(true)
  clock.advance(5_000)
  await expect.poll(() => fleet.list()[0]).toEqual({ name: 'a', state: 'open' })
  await fleet.close()
})
