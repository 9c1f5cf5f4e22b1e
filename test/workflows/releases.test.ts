import { expect, test } from 'vitest'
import type { Run } from 'millrace'
import { manualSetup, NOON } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { flow, outcomesOf, workOn } from './flows.ts'
import type { Flow } from './flows.ts'

type Step = (name: string, options?: { renamedFrom?: string; result?: unknown }) => Promise<unknown>
type Release = (step: Step, run: Run<Flow>) => Promise<unknown>

/** Lets the releases take turns at one job, a run each. Returns the keys of the effects, and what each release saw. */
async function inTurns(...releases: readonly Release[]) {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(flow, undefined, {
    retry: { backoff: { type: 'fixed', base: '1s', jitter: 0 } },
  })
  const effects: string[] = []
  const seen: unknown[] = []
  for (const [turn, release] of releases.entries()) {
    const worker = await workOn(t.mill, async (run) => {
      const step: Step = (name, { result, ...options } = {}) =>
        run.step(name, (key) => (effects.push(key.replace(`${id}/`, '')), result), options)
      seen.push(await release(step, run))
      return run.pause({ for: '1s' })
    })
    await until(async () => (await outcomesOf(t.sql, id)).length > turn)
    await worker.stop()
    t.clock.leap(1_000)
    await t.mill.signal(flow, id, `other:${turn}`)
  }
  const { rows } = await t.sql.query(
    `select error ->> 'message' as error, due_at from journal order by id`,
  )
  return { effects, seen, journal: rows }
}

const steps =
  (...names: string[]): Release =>
  async (step) => {
    for (const name of names) await step(name)
  }
const renamed: Release = (step) => step('pay', { renamedFrom: 'charge' })

for (const [change, one, other, effects] of [
  ['a step is added', steps('a', 'c'), steps('a', 'b', 'c'), ['a', 'c', 'b']],
  ['a step is removed', steps('a', 'b', 'c'), steps('a', 'c', 'd'), ['a', 'b', 'c', 'd']],
  ['steps are reordered', steps('a', 'b'), steps('b', 'a'), ['a', 'b']],
  ['a step is renamed', steps('charge'), steps('pay'), ['charge', 'pay']],
  ['a step is renamed with renamedFrom', steps('charge'), renamed, ['charge']],
  ['the release with renamedFrom comes first', renamed, steps('charge'), ['charge']],
] as const) {
  test(
    `two releases at once: ${change}`,
    slowUnless(change === 'a step is added' || other === renamed),
    async () => {
      const turns = await inTurns(one, other, one, other)
      expect(turns.effects).toEqual(effects)
      expect(turns.seen).toHaveLength(4)
    },
  )
}

test('two releases at once: a result keeps its old shape', async () => {
  const { seen } = await inTurns(
    (step) => step('a', { result: 7 }),
    (step) => step('a', { result: { cents: 7 } }),
  )
  expect(seen).toEqual([7, 7])
})

test('two releases at once: a sleep that gets shorter lasts as long as recorded', async () => {
  const { journal } = await inTurns(
    (_step, run) => run.sleep('a', '1h'),
    (_step, run) => run.sleep('a', 1),
  )
  expect(journal.map(({ due_at }) => due_at.getTime() - NOON)).toEqual([3_600_000, 3_600_000])
})

test(
  'two releases at once: a step that becomes a sleep fails with an error that advises a new name',
  { tags: ['slow'] },
  async () => {
    const { journal } = await inTurns(
      steps('a'),
      (_step, run) => run.sleep('a', 1).catch(String),
      steps('a'),
    )
    expect(journal.map(({ error }) => error)).toEqual([
      null,
      expect.stringContaining('Give it a new name'),
      null,
    ])
  },
)
