// @module-tag slow
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { typed } from '../../../src/core/schema.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import type { EnqueueOptions } from '../../../src/jobs/define/options.ts'
import type { EnqueueResult } from '../../../src/jobs/job.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'

interface Item {
  readonly key: string | undefined
  readonly n: number
}

const input = typed<Item>()
const key = (item: Item): string | undefined => item.key
const KINDS = [
  defineJob('replaced', { input, dedup: key }),
  defineJob('kept', { input, dedup: key, merge: 'keep' }),
  defineJob('beside', { input, dedup: key, merge: 'independent' }),
  defineJob('added', {
    input,
    dedup: key,
    carry: { entries: 0 },
    merge: ({ input: { n }, journal }, { input: item }) => {
      if (n % 5 === 0) return 'independent'
      if (n % 5 === 1) return 'keep'
      return { input: { ...item, n: n + item.n }, carry: { entries: journal.length } }
    },
  }),
  defineJob('live', { input, dedup: { key, scope: 'live' } }),
  defineJob('throttled', { input, dedup: { key, throttle: '1h' } }),
  defineJob('debounced', { input, dedup: { key, debounce: '1h', atMost: '2h' } }),
] as const

const lists = fc.array(
  fc.record({
    item: fc.record({ key: fc.constantFrom('a', 'b', 'c', undefined), n: fc.nat(20) }),
    options: fc.record({
      priority: fc.constantFrom(3, 5, 7),
      delay: fc.nat(9),
      dedup: fc.constantFrom<EnqueueOptions['dedup']>(
        undefined,
        undefined,
        undefined,
        { scope: 'pending', due: 'new' },
        { scope: 'pending', due: 'earlier' },
        { scope: 'live', due: 'new' },
        { scope: 'record' },
      ),
      keep: fc.constant({ completed: '7d' } as const),
      expires: fc.constantFrom('1d', '2d', undefined),
      queue: fc.constantFrom('default', 'other'),
    }),
  }),
  { maxLength: 12 },
)

/** The outcome of each job. Ids differ between the two schemas, so only their order is compared. */
function outcomes(results: readonly EnqueueResult[]): readonly unknown[] {
  const ids = results.map(({ asked }) => asked)
  return results.map(({ id, outcome }) => [outcome, ids.indexOf(id)])
}

async function waiting({ sql }: ManualSetup): Promise<readonly unknown[]> {
  const { rows } = await sql.query<Record<string, unknown>>(
    `select
       r.kind, r.queue, r.priority, r.due_at, r.expires_at, r.dedup_key, r.sibling = '' as is_first,
       j.payload, c.carry,
       array(select decision from journal e where e.job_id = r.job_id order by id) as decisions
     from ready r
     join jobs j on j.id = r.job_id and j.queue = r.queue and j.priority = r.priority
     left join carries c on c.job_id = r.job_id
     order by r.kind, r.dedup_key, r.job_id`,
  )
  return rows
}

test('jobs with keys have the same outcome in one call, and in concurrent calls, as one by one', async () => {
  await using alone = await manualSetup()
  await using together = await manualSetup()
  await using concurrent = await manualSetup()
  await fc.assert(
    fc.property(fc.constantFrom(...KINDS), lists, async (kind, list) => {
      const results: EnqueueResult[] = []
      for (const { item, options } of list) {
        results.push(await alone.mill.enqueue(kind, item, options))
      }
      const inputs = list.map(({ item }) => item)
      const optionsOf = (_item: Item, index: number) => list[index]?.options ?? {}
      const bulkResults = await together.mill.enqueueMany(kind, inputs, optionsOf)
      expect(outcomes(bulkResults)).toEqual(outcomes(results))
      expect(await waiting(together)).toEqual(await waiting(alone))
      const calls = list.map(({ item, options }) => concurrent.mill.enqueue(kind, item, options))
      expect(outcomes(await Promise.all(calls))).toEqual(outcomes(results))
      expect(await waiting(concurrent)).toEqual(await waiting(alone))
    }),
    { numRuns: 40 },
  )
})
