import { setTimeout as pause } from 'node:timers/promises'
import type { MillTransaction, Run } from 'millrace'
import postgres from 'postgres'
import { expect, test } from 'vitest'
import { gate } from '../support/gate.ts'
import { NEVER_MS, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { loadCode } from './crashes/load.ts'
import type { Workflow } from './crashes/scenario.ts'
import { CREATE_REVIEWS, SIGNALS_PAGE } from './reviews.ts'
import { formatCounts, RACE_OPTIONS, ROUNDS } from './rounds.ts'

type Decide = (id: string, reviewer: string, decision: string) => Promise<boolean>

interface Timing {
  /** Replaces the recipe's 30 days. */
  readonly timeoutMs: number
  /** Runs in the transaction `close`, before its update. */
  beforeClose?(): Promise<void>
  beforeEffect?(): Promise<void>
}

const slow = { tags: ['slow'] }

/** Runs the guide's workflow on a worker, and its `decide` on separate connections. */
async function setupReviews({ timeoutMs, beforeClose, beforeEffect }: Timing) {
  const t = await setup()
  await t.sql.query(`drop table if exists public.reviews; ${CREATE_REVIEWS}`)
  const sql = postgres(t.url, { max: 2 })
  const effects: string[] = []
  const asked = new Set<string>()
  async function record(effect: string): Promise<void> {
    await beforeEffect?.()
    effects.push(effect)
  }
  const withTiming = (run: Run<Workflow>) => ({
    id: run.id,
    step: run.step.bind(run),
    receive: (name: string, signals: [string]) =>
      run.receive(name, signals, { timeout: timeoutMs }),
    transaction: (name: string, fn: (tx: MillTransaction) => Promise<void>) =>
      run.transaction(name, async (tx) => {
        if (name === 'close') await beforeClose?.()
        return fn(tx)
      }),
  })
  const worker = t.mill.worker()
  const code = loadCode([SIGNALS_PAGE, '.handle(review'], {
    defineHandlers: () => ({
      handle: (kind: Workflow, handler: (input: unknown, run: object) => Promise<void>) =>
        worker.handle(kind, (input, run) => handler(input, withTiming(run))),
    }),
    askReviewer: ({ reviewId }: { reviewId: string }) => void asked.add(reviewId),
    publish: ({ by }: { by: string }) => record(`published by ${by}`),
    archive: () => record('archived'),
  })
  code.handlers()
  await worker.start()
  return {
    mill: t.mill,
    decide: loadCode([SIGNALS_PAGE, 'function decide'], { mill: t.mill, sql }).get<Decide>(
      'decide',
    ),
    withdraw: loadCode([SIGNALS_PAGE, 'function withdraw'], { mill: t.mill, sql }).get<
      (id: string) => Promise<boolean>
    >('withdraw'),
    async start(round = 1): Promise<string> {
      const { id } = await t.mill.enqueue(code.get('review'), { document: 'a.pdf', round })
      await until(() => asked.has(id), { every: 1 })
      return id
    },
    async outcomeOf(id: string) {
      const { state, failures } = await t.mill.jobs.wait(id)
      const [row] = await sql`select decision from reviews where id = ${id}`
      return { state, failures, decision: row?.['decision'], effects: effects.splice(0) }
    },
    [Symbol.asyncDispose]: () => sql.end().then(t.close),
  }
}

const COMPLETED = { state: 'completed', failures: 0 }
const OUTCOMES = {
  ada: { ...COMPLETED, decision: 'approved', effects: ['published by ada'] },
  bob: { ...COMPLETED, decision: 'rejected', effects: ['archived'] },
  timeout: { ...COMPLETED, decision: 'expired', effects: ['archived'] },
}

test('only the first reviewer succeeds, also when they repeat the request', async () => {
  using effect = gate()
  await using t = await setupReviews({ timeoutMs: NEVER_MS, beforeEffect: () => effect.enter('') })
  const id = await t.start()
  expect(await t.decide(id, 'bob', 'rejected')).toBe(true)
  expect(await t.decide(id, 'ada', 'approved')).toBe(false)
  effect.open()
  expect(await t.outcomeOf(id)).toEqual(OUTCOMES.bob)
  expect(await t.decide(id, 'bob', 'rejected')).toBe(true)
})

test('a second review starts while the first is still being archived', async () => {
  using effect = gate()
  await using t = await setupReviews({ timeoutMs: NEVER_MS, beforeEffect: () => effect.enter('') })
  const first = await t.start(1)
  await t.decide(first, 'bob', 'rejected')
  await until(() => effect.now === 1)
  const second = await t.start(2)
  expect(second).not.toBe(first)
  effect.open()
  expect(await t.outcomeOf(first)).toEqual(OUTCOMES.bob)
  expect(await t.decide(second, 'ada', 'approved')).toBe(true)
  expect(await t.outcomeOf(second)).toEqual(OUTCOMES.ada)
})

test('a reviewer loses while an expired review is being archived', slow, async () => {
  using effect = gate()
  await using t = await setupReviews({ timeoutMs: 0, beforeEffect: () => effect.enter('') })
  const id = await t.start()
  await until(() => effect.now === 1)
  expect(await t.decide(id, 'ada', 'approved')).toBe(false)
  effect.open()
  expect(await t.outcomeOf(id)).toEqual(OUTCOMES.timeout)
})

test('the workflow follows a reviewer who decides between the timeout and its update', async () => {
  using close = gate()
  await using t = await setupReviews({ timeoutMs: 0, beforeClose: () => close.enter('') })
  const id = await t.start()
  await until(() => close.now === 1)
  expect(await t.decide(id, 'ada', 'approved')).toBe(true)
  close.open()
  expect(await t.outcomeOf(id)).toEqual(OUTCOMES.ada)
})

test('a withdrawal beats a reviewer while the job still runs', slow, async () => {
  using close = gate()
  await using t = await setupReviews({ timeoutMs: 0, beforeClose: () => close.enter('') })
  const id = await t.start()
  await until(() => close.now === 1)
  expect(await t.withdraw(id)).toBe(true)
  expect(await t.decide(id, 'ada', 'approved')).toBe(false)
  close.open()
  const { decision, effects } = await t.outcomeOf(id)
  expect(decision).toBe('withdrawn')
  expect(effects).not.toContain('published by ada')
})

test('a late withdrawal does not cancel an approved review', slow, async () => {
  await using t = await setupReviews({ timeoutMs: NEVER_MS })
  const id = await t.start()
  expect(await t.decide(id, 'ada', 'approved')).toBe(true)
  expect(await t.withdraw(id)).toBe(false)
  expect(await t.outcomeOf(id)).toEqual(OUTCOMES.ada)
})

test('a cancelled review accepts no decision', slow, async () => {
  await using t = await setupReviews({ timeoutMs: NEVER_MS })
  const id = await t.start()
  await t.mill.jobs.cancel(id)
  await t.mill.jobs.wait(id)
  await expect(t.decide(id, 'ada', 'approved')).rejects.toThrow('the review has ended')
  expect(await t.outcomeOf(id)).toMatchObject({ decision: null, effects: [] })
})

test(
  'of two reviewers and the timeout, exactly one wins, and the workflow agrees',
  RACE_OPTIONS,
  async ({ annotate }) => {
    const timeoutMs = 100
    await using t = await setupReviews({ timeoutMs })
    const winners: string[] = []
    let delayMs = timeoutMs
    for (let round = 0; round < ROUNDS; round += 1) {
      const id = await t.start()
      const decide = (reviewer: string, decision: string) =>
        pause(delayMs + Math.random() * 4).then(() => t.decide(id, reviewer, decision))
      const [ada, bob] = await Promise.all([decide('ada', 'approved'), decide('bob', 'rejected')])
      expect(ada && bob, 'both reviewers won').toBe(false)
      const reviewer = ada ? 'ada' : 'bob'
      const winner = ada || bob ? reviewer : 'timeout'
      expect(await t.outcomeOf(id)).toEqual(OUTCOMES[winner])
      winners.push(winner)
      // Moves the reviewers towards the moment of the timeout's update, whatever the machine's speed.
      delayMs += winner === 'timeout' ? -6 : 3
    }
    await annotate(`winners: ${formatCounts(winners)}`)
  },
)
