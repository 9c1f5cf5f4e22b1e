import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { typed } from '../../../src/core/schema.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  countRows,
  setup,
} from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const KEYS = 10
const WRITERS = 8
const DURATION_MS = 3_000

interface Tick {
  readonly key: number
  /** The sum over all jobs that were merged into it. */
  readonly sum: number
}

const tick = defineJob('tick', {
  input: typed<Tick>(),
  dedup: ({ key }) => String(key),
  merge: (existing, incoming) => ({
    input: { key: incoming.input.key, sum: existing.input.sum + incoming.input.sum },
  }),
})

test('8 writers enqueue 10 keys while their jobs of 2 ms run: none is lost, runs twice or overlaps', async () => {
  await using t = await setup()
  const clients = await Promise.all(
    Array.from({ length: WRITERS }, () => setup({ schema: t.schema })),
  )
  let done = 0
  let overlaps = 0
  const running = new Set<number>()
  await using worker = t.mill.worker({ concurrency: 20 }).handle(tick, async ({ key, sum }) => {
    if (running.has(key)) overlaps += 1
    running.add(key)
    await pause(2)
    running.delete(key)
    done += sum
  })
  await worker.start()
  const end = performance.now() + DURATION_MS
  const piled: unknown[] = []
  let enqueued = 0
  // A busy machine needs longer for enough calls.
  const isOver = () => performance.now() >= end && enqueued > 100

  async function write(mill: (typeof clients)[number]['mill'], writer: number): Promise<void> {
    for (let n = writer; !isOver(); n += 1) {
      const result = await mill.enqueue(tick, { key: n % KEYS, sum: 1 })
      expect(result.id).toHaveLength(26)
      enqueued += 1
    }
  }

  async function poll(): Promise<void> {
    while (!isOver()) {
      // A call may add a job while another one is claimed and not yet held. All other calls merge.
      const { rows } = await t.sql.query(
        `select dedup_key, count(*)::int from ready group by 1 having count(*) > ${WRITERS}`,
      )
      piled.push(...rows)
      await pause(5)
    }
  }

  await Promise.all([poll(), ...clients.map(({ mill }, writer) => write(mill, writer))])
  await until(async () => {
    const { ready, leases } = await countRows(t.sql, t.schema)
    return ready + leases === 0
  })
  expect({ piled, overlaps }).toEqual({ piled: [], overlaps: 0 })
  expect(done).toBe(enqueued)
  await assertEachJobInOneTable(t.sql, t.schema)
  await assertRunsRecordedOnce(t.sql, t.schema)
  await Promise.all(clients.map((client) => client.close()))
})

test('10 writers enqueue 10 keys in bulk, each in its own order: no call fails, and each key has one job', async () => {
  await using t = await setup()
  const clients = await Promise.all(Array.from({ length: 10 }, () => setup({ schema: t.schema })))
  const rounds = 3
  const results = await Promise.all(
    clients.map(async ({ mill }, writer) => {
      const ids: string[] = []
      for (let round = 0; round < rounds; round += 1) {
        const keys = Array.from({ length: KEYS }, (_, key) => ((key + 1) * (writer + 1)) % 11)
        const inputs = keys.map((key) => ({ key, sum: 1 }))
        for (const { id } of await mill.enqueueMany(tick, inputs)) ids.push(id)
      }
      return ids
    }),
  )
  expect(new Set(results.flat()).size).toBe(KEYS)
  const { rows } = await t.sql.query<{ sum: number }>(
    `select (payload ->> 'sum')::int as sum from jobs join ready on id = job_id`,
  )
  expect(rows.map(({ sum }) => sum)).toEqual(Array(KEYS).fill(10 * rounds))
  await Promise.all(clients.map((client) => client.close()))
})
