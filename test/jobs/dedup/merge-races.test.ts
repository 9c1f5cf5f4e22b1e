import { expect, test } from 'vitest'
import type { Schema } from '../../../src/core/schema.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { claimJobs } from '../../../src/worker/claim/send/claim-statements.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { failedOnce, replaced } from '../../support/sums.ts'
import type { Sum } from '../../support/sums.ts'
import { until } from '../../support/until.ts'
import { probeParams } from '../../../src/worker/claim/send/due-rows.ts'

test('a job that is claimed during its merge decision runs as it was, and the new job is inserted', async () => {
  await using t = await manualSetup()
  await failedOnce(t)
  let decide: (() => void) | undefined
  let parses = 0
  const decided = new Promise<void>((resolve) => {
    decide = resolve
  })
  const slowly: Schema<Sum, Sum> = {
    '~standard': {
      version: 1,
      vendor: 'test',
      async validate() {
        parses += 1
        // The inputs of the new and of the existing job are parsed first, then the merged one.
        if (parses === 3) await decided
        return { value: { n: 0 } }
      },
    },
  }
  const slow = defineJob('sum', {
    input: slowly,
    carry: { runs: 0 },
    dedup: 'k',
    merge: (existing, incoming) => ({
      input: { n: existing.input.n + incoming.input.n },
      carry: existing.carry,
    }),
  })
  const enqueued = t.mill.enqueue(slow, { n: 2 })
  await until(() => parses === 3)
  const runs: unknown[] = []
  t.clock.advance(3_600_000)
  await using worker = t.mill.worker().handle(replaced, ({ n }, run) => {
    runs.push([n, run.carry])
  })
  await worker.start()
  await until(() => runs.length === 1)
  decide?.()
  expect(await enqueued).toMatchObject({ outcome: 'inserted' })
  await until(() => runs.length === 2)
  expect(runs).toEqual([
    [1, { runs: 1 }],
    [2, { runs: 0 }],
  ])
})

test('a claim with an older snapshot does not run the input that was replaced', async () => {
  await using t = await setup()
  const namespace = createNamespace(t.schema)
  const gate = await t.session()
  const claiming = await t.session()
  const probe = { turn: 0, queue: 'default', level: 5, kindSet: 0, kinds: ['sum'], most: 5 }
  const more = { mark_due: '-infinity', mark_id: '', kindSetMax: 5, queue_most: 5 }
  const params = {
    ...probeParams([{ ...probe, ...more }]),
    most: 5,
    worker: 'w',
    now: '2100-01-01T00:00:00Z',
    claim: 1,
    idle: 0,
    due_before: '2100-01-01T00:00:00Z',
    usual_kind: 'sum',
    usual_queue: 'default',
    usual_priority: 5,
    usual_lease_ms: 60_000,
    usual_options: null,
  }
  const { text, values } = bind(claimJobs, params, namespace)
  // The claim has its snapshot, and waits at a gate before it searches for rows.
  const gated = text
    .replace('with', 'with gate as materialized (select pg_advisory_lock(7) as shut),')
    .replace('from p\n', 'from (select p.* from gate, p) p\n')
  expect(gated.length).toBeGreaterThan(text.length + 60)

  async function claimAround(work: () => Promise<unknown>): Promise<unknown[]> {
    await gate.query('select pg_advisory_lock(7)')
    const claimed = claiming.query<{ payloads: string | null }>(gated, [...values])
    await untilBlocked(t.sql)
    await work()
    await gate.query('select pg_advisory_unlock(7)')
    const { rows } = await claimed
    await claiming.query('select pg_advisory_unlock_all()')
    return rows.flatMap(({ payloads }) => payloads ?? [])
  }

  await t.mill.enqueue(replaced, { n: 1 })
  const outcomes: unknown[] = []
  const first = await claimAround(async () => {
    outcomes.push((await t.mill.enqueue(replaced, { n: 2 })).outcome)
  })
  expect({ outcomes, first }).toEqual({ outcomes: ['replaced'], first: [] })
  expect(await claimAround(() => Promise.resolve())).toEqual(['{"n":2}'])
})
