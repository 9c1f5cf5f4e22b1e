import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { createSmallRole } from '../support/small-role.ts'
import { watchStatements } from '../support/statements.ts'

const plain = defineJob('plain')

/** As another process would, so that the client does not notice. */
async function setPriority(t: ManualSetup, priority: 1 | 2) {
  await using other = await manualSetup({ schema: t.schema })
  await other.mill.queues.set('default', { priority })
}

/** Blocks the client's own reads of the settings, but not those of the defaults alone. */
async function blockClient(t: ManualSetup) {
  const blocker = await t.session()
  await blocker.query('begin; lock table queue_limits')
  return () => blocker.query('rollback')
}

async function priorities(t: ManualSetup) {
  const { rows } = await t.sql.query('select priority from ready order by job_id')
  return rows.map(({ priority }) => priority)
}

/** The test's session, with a snapshot that seems to be a minute old. */
function withOldSnapshot({ sql }: ManualSetup) {
  const earlier = "(transaction_timestamp() - interval '1 minute')"
  return {
    query: (text: string, values: unknown[]) =>
      sql.query(text.replace('transaction_timestamp()', earlier), values),
  }
}

test('a transaction reads expired defaults itself, once for all its calls', async () => {
  await using t = await manualSetup()
  await setPriority(t, 1)
  const unblock = await blockClient(t)
  using statements = watchStatements(t.schema)
  t.clock.advance(5_000)
  await t.sql.query('begin')
  await Promise.all([1, 2, 3].map(() => t.mill.in(t.sql).enqueue(plain)))
  await t.sql.query('commit')
  await unblock()
  expect(await priorities(t)).toEqual([1, 1, 1])
  expect(statements.count('read_defaults')).toBe(1)

  await t.mill.queues.set('default', { priority: 2 })
  await t.sql.query('begin')
  await t.mill.in(t.sql).enqueue(plain)
  await t.sql.query('commit')
  expect(await priorities(t)).toEqual([1, 1, 1, 2])
})

test('a busy producer reads nothing through its transactions', async () => {
  await using t = await manualSetup()
  using statements = watchStatements(t.schema)
  for (let second = 0; second < 12; second += 1) {
    t.clock.advance(1_000)
    await t.sql.query('begin')
    await t.mill.in(t.sql).enqueue(plain)
    await t.sql.query('commit')
    await statements.quiet(1)
  }
  expect(statements.count('check_defaults_access')).toBe(0)
})

test.each([
  { connection: 'free', expected: [2, 2] },
  { connection: 'blocked', expected: [1, 2] },
])(
  "an old snapshot's defaults are a last resort, and are never shared: the client is $connection",
  async ({ connection, expected }) => {
    await using t = await manualSetup()
    await setPriority(t, 1)
    await t.sql.query('begin isolation level repeatable read; select 1')
    await setPriority(t, 2)
    const unblock = connection === 'blocked' ? await blockClient(t) : undefined
    t.clock.advance(120_000)
    await t.mill.in(withOldSnapshot(t)).enqueue(plain)
    await t.sql.query('commit')
    await Promise.all([t.mill.enqueue(plain), unblock?.()])
    expect(await priorities(t)).toEqual(expected)
  },
)

test.each([
  ['has no privilege', (role: string) => `revoke select on queues from ${role}`],
  ['is under row-level security', () => 'alter table queues enable row level security'],
])("a role that %s gets the client's defaults, and commits", async (_, restrict) => {
  await using t = await manualSetup()
  await using role = await createSmallRole(t, 1)
  const { username } = new URL(role.url)
  await t.sql.query(restrict(username))
  await setPriority(t, 1)
  const unblock = await blockClient(t)
  using statements = watchStatements(t.schema)
  t.clock.advance(5_000)
  await t.sql.query(`begin; set local role ${username}`)
  await Promise.all([t.mill.in(t.sql).enqueue(plain), statements.stalled(50).then(unblock)])
  await t.sql.query('commit')
  expect(await priorities(t)).toEqual([1])
})
