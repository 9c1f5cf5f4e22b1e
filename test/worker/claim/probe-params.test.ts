import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { peekParams, probeParams } from '../../../src/worker/claim/send/due-rows.ts'
import { kindSetsOf, planClaim } from '../../../src/worker/claim/plan/probes.ts'
import { createScanPositions } from '../../../src/worker/claim/plan/scan-positions.ts'
import { defineJob } from '../../../src/index.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'
import { storedText } from '../../../src/core/stored-queue.ts'

const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

function rowsOf(
  caps: number,
  moved: readonly (readonly [queue: number, level: number, kindSet: number])[],
) {
  const kindSets = kindSetsOf(
    range(50).map((n) => ({ name: `kind ${n}`, concurrency: n < caps ? 5 : null })),
  )
  const positions = createScanPositions()
  for (const [queue, level, kindSet] of moved) {
    const probe = {
      queue: `q${queue}`,
      level,
      kindSet: kindSet % kindSets.length,
    }
    positions.scanned(probe, { last: undefined, exhausted: true, now: NOON })
  }
  const space = { queues: range(10).map((n) => `q${n}`), kindSets, queueCaps: new Map() }
  return planClaim(space, {
    slots: { freeOfKind: () => 5, freeOfQueue: () => 10 },
    positions,
    limit: 10,
  }).rows
}

test(
  'the ranges stand for exactly the probes, and with one kind set in their order',
  { tags: ['slow'] },
  async () => {
    const moved = fc.array(fc.tuple(fc.nat(9), fc.nat(9), fc.nat(3)), { maxLength: 60 })
    await fc.assert(
      fc.property(fc.nat(3), moved, (caps, marks) => {
        const rows = rowsOf(caps, marks)
        const expand = ({ probes }: { probes: string }) => {
          const ranges: {
            queue: string
            levels: number[]
            kind_sets?: number[]
            mark_due: string
          }[] = JSON.parse(probes)
          return ranges.flatMap(({ queue, levels, kind_sets = range(caps + 1), mark_due }) =>
            levels.flatMap((level) =>
              kind_sets.map((kindSet) => `${storedText(queue)} ${level} ${kindSet} ${mark_due}`),
            ),
          )
        }
        const sent = expand(probeParams(rows))
        const planned = rows.map(
          ({ queue, level, kindSet, mark_due }) =>
            `${storedText(queue)} ${level} ${kindSet} ${mark_due}`,
        )
        expect(caps === 0 ? sent : sent.toSorted()).toEqual(
          caps === 0 ? planned : planned.toSorted(),
        )
        expect(expand(peekParams(rows)).toSorted()).toEqual(planned.toSorted())
      }),
      { seed: 29 },
    )
  },
)

test('1 100 probes with the same position take a few kilobytes', () => {
  const { probes, kind_sets } = probeParams(rowsOf(10, []))
  expect(probes.length + kind_sets.length).toBeLessThan(3_000)
})

test('a statement that claims nothing gets a third fewer bytes when every queue has had jobs', () => {
  const rows = rowsOf(
    10,
    range(10).map((queue) => [queue, 5, 0] as const),
  )
  expect(peekParams(rows).probes.length / probeParams(rows).probes.length).toBeLessThan(2 / 3)
})

test(
  'a job costs an idle worker with limits one claim, and no query for the next job',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const kinds = range(4).map((n) => defineJob(`kind ${n}`, { queue: `q${n}` }))
    let ran = 0
    const worker = t.mill.worker()
    for (const kind of kinds) worker.handle(kind, () => void (ran += 1), { concurrency: 5 })
    await worker.start()
    async function run(kind: (typeof kinds)[number]): Promise<void> {
      const before = ran
      await t.sql.query('begin')
      await t.mill.in(t.sql).enqueue(kind)
      await t.sql.query('commit')
      await until(() => ran > before)
    }
    using sent = watchStatements(t.schema)
    await until(
      async () =>
        (
          await t.sql.query(
            `select from pg_stat_activity where datname = current_database() and query ilike 'listen%'`,
          )
        ).rowCount,
    )
    for (const kind of kinds) await run(kind)
    await sent.quiet()

    using later = watchStatements(t.schema)
    for (const kind of kinds) await run(kind)
    await later.quiet()
    expect([later.count('claim_jobs_within_caps'), later.count('next_due')]).toEqual([4, 0])
  },
)
