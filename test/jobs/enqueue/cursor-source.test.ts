import { performance } from 'node:perf_hooks'
import postgres from 'postgres'
import type { TransactionSql } from 'postgres'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { defineJob, defineStream, InvalidInputError } from '../../../src/index.ts'
import type { Producer } from '../../../src/index.ts'
import { loadCode } from '../../docs/crashes/load.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { pgBouncerVersion, startPgBouncer } from '../../support/pgbouncer.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'

const member = z.object({ id: z.number().max(10_000) })
const mail = defineJob('mail', { input: member })
const joined = defineStream('joined', { data: member })
type Member = z.infer<typeof member>
type Members = AsyncIterable<Member>

async function* eventsOf(members: Members) {
  for await (const data of members) yield { data }
}

const CALLS = {
  enqueueMany: (tx: Producer, members: Members) => tx.enqueueMany(mail, members),
  publishMany: (tx: Producer, members: Members) => tx.publishMany(joined, eventsOf(members)),
}

async function* cursor(tx: TransactionSql, [from, to] = [1, 300], onPage?: () => unknown) {
  const query = tx<Member[]>`select generate_series(${from}::int, ${to}::int) as id`
  for await (const rows of query.cursor(100)) {
    await onPage?.()
    yield* rows
  }
}

async function inTransaction(url: string, work: (tx: TransactionSql) => Promise<void>) {
  const sql = postgres(url, { max: 1, prepare: false })
  try {
    await sql.begin(work)
  } finally {
    await sql.end()
  }
}

async function jobsByPriority({ sql }: Setup) {
  const { rows } = await sql.query('select priority, count(*)::int from ready group by 1')
  return Object.fromEntries(rows.map(({ priority, count }) => [priority, count]))
}

afterEach(() => void vi.restoreAllMocks())

test('a slow cursor gets the current defaults, also after a quiet period', async () => {
  await using t = await manualSetup()
  await using other = await manualSetup({ schema: t.schema })
  using logged = notices(t.schema)
  const priorities: (1 | 2)[] = [1, 2, 2]
  async function onPage() {
    await other.mill.queues.set('default', { priority: priorities.shift() })
    t.clock.advance(11_000)
  }
  t.clock.advance(6_000)
  await inTransaction(t.url, async (tx) => {
    await t.mill.in(tx).enqueueMany(mail, cursor(tx, [1, 300], onPage))
  })
  expect(await jobsByPriority(t)).toEqual({ 1: 100, 2: 200 })
  expect(logged.messages).toEqual([])
})

test.skipIf(pgBouncerVersion() === undefined)(
  'behind a full pooler, a cursor gets the cached defaults after one wait',
  async () => {
    await using direct = await manualSetup()
    await direct.mill.queues.set('default', { priority: 1 })
    const settings = { default_pool_size: '1' }
    await using pooler = await startPgBouncer(direct.url, { mode: 'transaction', settings })
    await using t = await manualSetup({ schema: direct.schema, database: pooler.url })
    await inTransaction(pooler.url, async (tx) => {
      const members = cursor(tx, [1, 300], () => t.clock.advance(6_000))
      await t.mill.in(tx).enqueueMany(mail, members)
    })
    expect(await jobsByPriority(t)).toEqual({ 1: 300 })
  },
)

describe.each(Object.entries(CALLS))('%s', (name, call) => {
  const basic = slowUnless(name === 'enqueueMany')

  test('reads a stream that has already started, after a quiet hour', basic, async () => {
    await using t = await setup()
    const now = performance.now.bind(performance)
    await inTransaction(t.url, async (tx) => {
      const members = cursor(tx)
      await members.next()
      vi.spyOn(performance, 'now').mockImplementation(() => now() + 3_600_000)
      expect(await call(t.mill.in(tx), members)).toHaveLength(299)
    })
  })

  test(
    'an invalid row of a started stream leaves the transaction usable',
    { tags: ['slow'] },
    async () => {
      await using t = await manualSetup()
      await inTransaction(t.url, async (tx) => {
        const members = cursor(tx, [9_900, 10_300])
        await members.next()
        await expect(call(t.mill.in(tx), members)).rejects.toThrow(InvalidInputError)
        await t.mill.in(tx).enqueue(mail, { id: 1 }, { priority: 1 })
      })
      expect(await jobsByPriority(t)).toEqual({ 1: 1 })
    },
  )

  test('warns when its write has waited ten seconds for a cursor', async () => {
    await using t = await manualSetup()
    using logged = notices(t.schema)
    await inTransaction(t.url, async (tx) => {
      let pages = 0
      const members = cursor(tx, [1, 6_000], () => (pages += 1))
      const written = call(t.mill.in(tx), members)
      await until(() => pages === 51)
      t.clock.advance(9_999)
      expect(logged.messages).toEqual([])
      t.clock.advance(1)
      expect(logged.facts).toEqual([{ code: 'cursor-blocks-write' }])
      expect(logged.messages).toEqual([expect.stringContaining('read pages by key')])
      await members.return()
      await written
    })
  })

  test("writes any number of rows with the manual's pages by key", basic, async () => {
    await using t = await manualSetup()
    using logged = notices(t.schema)
    const recipe = loadCode(['docs/reference/transactions.md', 'function* members'])
    const members = recipe.get<(tx: unknown) => Members>('members')
    await t.sql.query('begin; create temp table members as select generate_series(1, 6000) as id')
    expect(await call(t.mill.in(t.sql), members(t.sql))).toHaveLength(6_000)
    await t.sql.query('rollback')
    t.clock.advance(10_000)
    expect(logged.messages).toEqual([])
  })

  test('does not blame a source that has ended for a slow write', async () => {
    await using t = await manualSetup()
    using logged = notices(t.schema)
    let hasEnded = false
    async function* members() {
      yield { id: 1 }
      hasEnded = true
    }
    function query(text: string, values: unknown[]) {
      if (hasEnded) t.clock.advance(10_000)
      return t.sql.query(text, values)
    }
    await t.sql.query('begin')
    await call(t.mill.in({ query }), members())
    await t.sql.query('commit')
    expect(logged.messages).toEqual([])
  })
})
