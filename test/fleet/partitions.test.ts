import { expect, onTestFinished, test } from 'vitest'
import { InvalidOptionError, migrations, partitions } from 'millrace'
import { visitMembers } from '../../src/cli/fleet/visit-members.ts'
import { clientError } from '../../src/errors.ts'
import { resolveMembers } from '../../src/fleet/members.ts'
import { partitionFor } from '../../src/fleet/partitions.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { startPglite } from '../support/pglite.ts'
import { runSql } from '../support/sql.ts'
import { freshMember, setupFleet } from './setup.ts'

// Never connected to.
const database = 'postgres://app@127.0.0.1/shop'

// The hashes are from `printf acme | sha256sum`.
test.each([
  ['acme', 0x82_2b_33_ad],
  ['ü', 0x60_74_74_ca],
  ['7', 0x79_02_69_9b],
  [7, 0x79_02_69_9b],
  [7n, 0x79_02_69_9b],
])('the partition of %o never changes', (key, hash) => {
  for (const count of [1, 13, 256])
    expect(partitionFor([Object.keys(partitions(database, count))], key)).toBe(
      `millrace_${hash % count}`,
    )
})

test(
  'for() opens only the partition of its key, also beside other members',
  { tags: ['slow'] },
  async () => {
    const parts = partitions(await databaseOfFile(), 4, { schema: 'part' })
    const global = await freshMember()
    const fleet = await setupFleet({ members: () => ({ global, ...parts }), migrate: 'auto' })

    expect(await fleet.for('acme')).toBe(await fleet.get('part_1'))
    expect(fleet.list().filter(({ state }) => state === 'open')).toHaveLength(1)
  },
)

test(
  'ordinary partitions refuse another count than they were migrated with',
  { tags: ['slow'] },
  async () => {
    const url = await databaseOfFile()
    await using tables = migrations(url, { schema: 'fixed_0' })
    await tables.up({ partitions: 2 })
    const get = async (count: number) =>
      (await setupFleet({ members: partitions(url, count, { schema: 'fixed' }) })).get('fixed_0')
    for (const count of [1, 3]) await expect(get(count)).rejects.toThrow('partitions(database, 2)')
    await expect(get(2)).resolves.toBeDefined()
  },
)

test(
  "migrate: 'auto' stores the count, also in a partition that a smaller count lacks",
  { tags: ['slow'] },
  async () => {
    const url = await databaseOfFile()
    await runSql(url, `create schema auto_3; comment on schema auto_3 is 'Of the application'`)
    const fleetOf = (count: number) =>
      setupFleet({ members: partitions(url, count, { schema: 'auto' }), migrate: 'auto' })
    await (await fleetOf(4)).get('auto_3')
    for (const count of [2, 5])
      await expect((await fleetOf(count)).for('acme')).rejects.toThrow('partitions(database, 4)')
  },
)

test(
  'of two fleets that start together with different counts, one is refused',
  { tags: ['slow'] },
  async () => {
    const url = await databaseOfFile()
    const outcomes = await Promise.allSettled(
      [2, 3].map(async (count) => {
        const members = partitions(url, count, { schema: 'race' })
        return (await setupFleet({ members, migrate: 'auto' })).get(`race_${count - 1}`)
      }),
    )
    expect(outcomes.flatMap((each) => ('reason' in each ? each.reason : []))).toEqual([
      expect.any(InvalidOptionError),
    ])
  },
)

test('an embedded database stores the count too', { tags: ['slow'] }, async () => {
  const embedded = await startPglite()
  onTestFinished(() => embedded.close())
  const fleetOf = (count: number) =>
    setupFleet({ members: partitions(embedded, count), migrate: 'auto' })
  await (await fleetOf(2)).for('acme')
  await expect((await fleetOf(3)).for('acme')).rejects.toThrow('partitions(database, 2)')
})

test('a command visits the other members after a node has refused a connection', async () => {
  const url = await databaseOfFile()
  const members = { acme: { database: url, schema: 'acme' }, ...partitions(url, 3) }
  const list = await resolveMembers({ members })
  const outcomes = await visitMembers({ ...list, isSequential: true }, async ({ name }) => {
    if (name === 'acme' || name === 'millrace_0') throw clientError('refused', { retryable: true })
  })

  expect(outcomes.map((each) => 'error' in each)).toEqual([true, true, false, false])
})

test.each([0, 257, 1.5, '4', undefined])('the count %o is refused', (count) => {
  expect(() => Reflect.apply(partitions, null, [database, count])).toThrow('from 1 to 256')
})

test.each(['', undefined, null, {}, 1.5, 2 ** 53])('the key %o is refused', async (key) => {
  const fleet = await setupFleet({ members: partitions(database, 2) })
  await expect(Reflect.apply(fleet.for, fleet, [key])).rejects.toThrow(InvalidOptionError)
})

test.each([
  { millrace_0: { database } },
  { ...partitions(database, 2), ...partitions(database, 2, { schema: 'other' }) },
])('for() needs exactly one set of partitions (%#)', async (members) => {
  const fleet = await setupFleet({ members })
  await expect(fleet.for('acme')).rejects.toThrow('one call of partitions()')
})
