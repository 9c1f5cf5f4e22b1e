import { expect, test } from 'vitest'
import { createId } from '../../../src/core/id.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  countRows,
  setup,
} from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { until } from '../../support/until.ts'

const charge = defineJob('charge', { input: typed<{ cents: number }>() })
const ping = defineJob('ping')

test('the lease duration of a manual claim does not become that of the job', async () => {
  await using t = await manualSetup()
  const { mill, clock } = t
  await mill.enqueue(ping, undefined, { lease: '30s' })
  const [short] = await mill.claim({ kinds: [ping], lease: '1s' })
  await short?.release()
  // Each claim has an instant of its own.
  clock.advance(10)
  const [own] = await mill.claim({ kinds: [ping] })
  expect(own?.leaseEndsAt).toEqual(new Date(clock.now() + 30_000))
})

test('two clients that claim at once never get the same job', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  await t.mill.enqueueMany(ping, Array.from({ length: 200 }))
  const clients = [t.mill, other.mill, t.mill, other.mill]
  const claimed = await Promise.all(clients.map((mill) => mill.claim({ kinds: [ping], limit: 50 })))
  const ids = claimed.flat().map(({ id }) => id)
  expect(new Set(ids).size).toBe(ids.length)
  await Promise.all(claimed.flat().map((handle) => handle.complete()))
  expect((await countRows(t.sql, t.schema)).finished).toBe(ids.length)
})

test('jobs of a manual claim whose response was lost go back without a failure', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using t = await setup({ database: proxy.url })
  const { mill, sql, schema } = t
  const { id } = await mill.enqueue(ping, undefined, { retry: { failures: 1 } })
  const lost = proxy.dropResponse('claim_handles')
  const claimed = mill.claim({ kinds: [ping] })
  await lost
  const [handle] = await claimed
  expect(handle).toMatchObject({ id, run: 1, failures: 0 })
  expect(await handle?.complete()).toBe(true)
  const journal = await collect(mill.jobs.journal(id))
  expect(journal.map(({ outcome }) => outcome)).toEqual(['completed'])
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

test(
  'a settlement whose response was lost takes effect once, with strict or without',
  { tags: ['slow'] },
  async () => {
    for (const strict of [false, true]) {
      await using proxy = await proxyTo(await databaseOfFile())
      await using t = await setup({ database: proxy.url })
      await t.mill.enqueue(ping)
      const [handle] = await t.mill.claim({ kinds: [ping], strict })
      // A strict settlement is a transaction: the response to its commit is lost.
      const lost = proxy.dropResponse(strict ? 'commit\0' : 'complete_alike_runs')
      const completed = handle?.complete()
      await lost
      expect(await completed).toBe(true)
      await assertRunsRecordedOnce(t.sql, t.schema)
    }
  },
)

test('a manual claim takes jobs by priority and due time, and the queues take turns', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.enqueue(charge, { cents: 1 }, { priority: 'low', queue: 'a' })
  await mill.enqueue(charge, { cents: 2 }, { priority: 'high', queue: 'a' })
  await mill.enqueue(charge, { cents: 3 }, { queue: 'b' })
  const taken: number[] = []
  for (let count = 0; count < 3; count += 1) {
    const [handle] = await mill.claim({ kinds: [charge], queues: ['a', 'b'] })
    taken.push(handle?.input.cents ?? 0)
  }
  expect(taken).toEqual([2, 3, 1])
})

test('a manual claim takes nothing from a paused queue', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.enqueue(ping)
  await mill.queues.pause('default')
  expect(await mill.claim({ kinds: [ping] })).toEqual([])
  await mill.queues.resume('default')
  expect(await mill.claim({ kinds: [ping] })).toHaveLength(1)
})

test('a job that cannot be read ends dead, and the claim does not return it', async () => {
  await using t = await setup()
  const { mill, sql } = t
  const id = createId(1)
  await sql.query(
    `insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
     values ($1, 'default', 'ping', now() - interval '1 minute', 60000, 0, 0, 5)`,
    [id],
  )
  await mill.enqueue(ping)
  const handles = await mill.claim({ kinds: [ping], limit: 5 })
  expect(handles).toHaveLength(1)
  const { rows } = await sql.query('select state, reason from finished where job_id = $1', [id])
  expect(rows).toEqual([{ state: 'dead', reason: 'undecodable' }])
})

test('a job whose default carry fails waits without a failure, as in a worker, and the claim does not return it', async () => {
  await using t = await manualSetup()
  let isBroken = true
  const crawl = defineJob('crawl', {
    carry: (): { page: number } => {
      if (isBroken) throw new Error('no start page')
      return { page: 1 }
    },
    retry: { backoff: { type: 'fixed', base: '1s', jitter: 0 } },
  })
  const { id } = await t.mill.enqueue(crawl)
  expect(await t.mill.claim({ kinds: [crawl] })).toEqual([])
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1, failures: 0 })
  isBroken = false
  t.clock.advance(1_000)
  const [handle] = await t.mill.claim({ kinds: [crawl] })
  expect(handle).toMatchObject({ id, run: 2, carry: { page: 1 } })
})

test('a claim with a limit of 0 returns nothing, and options out of range are errors before any I/O', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.enqueue(ping)
  expect(await mill.claim({ kinds: [ping], limit: 0 })).toEqual([])
  expect(await mill.claim({ kinds: [ping], limit: -3 })).toEqual([])
  const invalid: readonly (readonly [object, string])[] = [
    [{ kinds: [ping], limit: 501 }, '"limit" got 501'],
    [{ kinds: [ping], limit: 1.5 }, '"limit" got 1.5'],
    [{ kinds: [] }, 'name at least one kind'],
    [{ kinds: [ping, ping] }, 'kind "ping" is listed twice'],
    [{ kinds: ['ping'] }, 'it is not a kind of job'],
    [{ kinds: [ping], queues: [] }, 'name at least one queue'],
    [{ kinds: [ping], queues: 'default' }, '"queues" got "default"'],
    [{ kinds: [ping], lease: 0 }, '"lease" got 0'],
    [{ kinds: [ping], lease: '30d' }, 'at most 24 days'],
    [{ kinds: [ping], strict: 1 }, '"strict" got 1'],
    [{ kinds: [ping], limits: 1 }, 'Did you mean limit?'],
  ]
  for (const [options, message] of invalid) {
    // @ts-expect-error -- JavaScript callers can pass anything
    await expect(mill.claim(options)).rejects.toThrow(message)
  }
  const [handle] = await mill.claim({ kinds: [ping] })
  await expect(handle?.pause({ for: '99999w' })).rejects.toThrow('"for" got "99999w"')
  // @ts-expect-error -- not an option of retry()
  await expect(handle?.retry({ after: '1s' })).rejects.toThrow('retry() has no such option')
  expect(await handle?.release()).toBe(true)
})

test('a settlement that cannot reach the database rejects after its time limit', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using t = await manualSetup({ database: proxy.url })
  await t.mill.enqueue(ping)
  const [handle] = await t.mill.claim({ kinds: [ping], lease: '1s' })
  proxy.stopAccepting()
  proxy.reset()
  let end: unknown
  handle?.complete().catch((error: unknown) => {
    end = error
  })
  await until(() => {
    t.clock.advance(1_000)
    return end !== undefined
  })
  expect(end).toMatchObject({ name: 'DatabaseError', retryable: true })
})
