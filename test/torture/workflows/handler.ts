import { setTimeout as pause } from 'node:timers/promises'
import {
  CallFailedError,
  GiveUp,
  InvalidOptionError,
  StepFailedError,
  WaitTimeoutError,
} from 'millrace'
import type { Handler, Run } from 'millrace'
import type { Pool } from 'pg'
import { OUTAGE, planned, REQUEST } from './application.ts'
import type { Planned } from './application.ts'
import type { Part, Plan } from './plan.ts'

/** One sequence of parts in a run. */
interface Branch {
  readonly run: Run<Planned>
  readonly pool: Pool
  /**
   * What its steps returned, and which side won its races. Each call of a step returns another number. So
   * this changes if a completed step is called again, or if a replay takes another path. Every effect
   * stores it.
   */
  readonly seen: unknown[]
}

const EFFECT = 'insert into effects (name, key, seen) values ($1, $2, $3) returning id'
const AS_PLANNED = 'it dies as planned'

/** Does what the plan in the input says. */
export function createHandler(pool: Pool): Handler<Planned> {
  return (plan, run) => (plan ? follow(plan, { run, pool, seen: [] }) : run.waitFor('go'))
}

async function follow(plan: Plan, branch: Branch): Promise<unknown[]> {
  const results: unknown[] = []
  for (const part of plan.parts) results.push((await perform(part, branch)) ?? null)
  await step(plan.name, branch)
  if (plan.dies) throw new GiveUp(AS_PLANNED)
  return results
}

async function perform(part: Part, branch: Branch): Promise<unknown> {
  const { run, seen } = branch
  const { name } = part
  // An outage has to end: a retry that takes two runs would meet it each time.
  const isDown = run.number % 2 === 1 && run.number < 20
  const sometimes = (error: Error) => (isDown ? error : undefined)
  switch (part.type) {
    case 'step':
      return step(name, branch)
    case 'flaky-step':
      return step(name, branch, sometimes(new Error('busy')))
    case 'outage':
      return step(name, branch, sometimes(new GiveUp(OUTAGE)))
    case 'refusal':
      return step(name, branch, new GiveUp('no')).catch((error: unknown) =>
        error instanceof StepFailedError ? 'refused' : Promise.reject(error),
      )
    case 'transaction':
      return transaction(name, branch)
    case 'flaky-transaction':
      return transaction(name, branch, sometimes(new Error('busy')))
    case 'sleep':
      return run.sleep(name, part.ms)
    case 'signal':
      await requestSignal(name, part.ms, branch)
      return run.waitFor(`go:${name}`)
    case 'timeout':
      return run
        .waitFor(`go:${name}`, { timeout: part.ms })
        .catch((error: unknown) =>
          error instanceof WaitTimeoutError ? 'timed out' : Promise.reject(error),
        )
    case 'race':
      return race(name, part.ms, branch)
    case 'orphan':
      return Promise.race([run.call(planned, null, { name }), run.sleep(`sleep ${name}`, part.ms)])
    case 'call':
      return run
        .call(planned, part.plan, { name })
        .catch((error: unknown) => (isPlannedDeath(error) ? 'dead' : Promise.reject(error)))
    case 'call-many':
      // `rollout` runs this on 0.7.0 and earlier too, which reject `settled` and return the counts without it.
      return run.callMany(planned, part.plans, { name, settled: true }).catch((error: unknown) => {
        if (!(error instanceof InvalidOptionError) || error.option !== 'settled') throw error
        return run.callMany(planned, part.plans, { name })
      })
    case 'all':
      return Promise.all(part.plans.map((plan) => follow(plan, { ...branch, seen: [...seen] })))
  }
}

async function step(name: string, { run, pool, seen }: Branch, error?: Error): Promise<void> {
  const id = await run.step(name, async (key) => {
    const { rows } = await pool.query<{ id: number }>(EFFECT, [name, key, seen.join()])
    if (error !== undefined) throw error
    return rows[0]?.id ?? null
  })
  seen.push(id)
}

async function transaction(name: string, { run, seen }: Branch, error?: Error): Promise<void> {
  const id = await run.transaction(name, async (tx) => {
    const { rows } = await tx.query<{ id: number }>(EFFECT, [name, null, seen.join()])
    if (error !== undefined) throw error
    return rows[0]?.id ?? null
  })
  seen.push(id)
}

async function race(name: string, ms: number, branch: Branch): Promise<void> {
  const { run, seen } = branch
  await requestSignal(name, 0, branch)
  const winner = await Promise.race([
    run.waitFor(`go:${name}`).then(() => 'signal'),
    run.sleep(`sleep ${name}`, ms).then(() => 'sleep'),
    run.step(name, () => pause(30, 'step')),
  ])
  seen.push(winner)
}

function requestSignal(name: string, ms: number, { run, pool }: Branch): Promise<void> {
  return run.step(`request ${name}`, async () => {
    await pool.query(REQUEST, [run.id, name, ms])
  })
}

function isPlannedDeath(error: unknown): boolean {
  return error instanceof CallFailedError && error.cause?.message === AS_PLANNED
}
