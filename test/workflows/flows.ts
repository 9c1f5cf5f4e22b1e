import type { Client } from 'pg'
import { defineJob, typed } from 'millrace'
import type {
  EnqueueOptions,
  Handler,
  HookInput,
  JobKind,
  Mill,
  Run,
  Schema,
  Worker,
} from 'millrace'
import type { ManualSetup, Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

export type Flow = JobKind<{
  name: 'flow'
  input: undefined
  parsed: undefined
  carry: undefined
  result: unknown
  signals?: { go: Schema; other: Schema }
}>

export type Child = JobKind<{
  name: 'child'
  input: number
  parsed: number
  carry: undefined
  result: unknown
}>

const retry = { failures: 3, backoff: { type: 'fixed', base: 1 } } as const

export const flow: Flow = defineJob('flow', {
  result: typed<unknown>(),
  signals: { go: typed<unknown>(), other: typed<unknown>() },
  retry,
})

export const child: Child = defineJob('child', {
  input: typed<number>(),
  result: typed<unknown>(),
  retry,
})

export type FlowHandler = (run: Run<Flow>) => unknown

export async function workOn(mill: Mill, handler: FlowHandler): Promise<Worker<string>> {
  const worker = mill.worker({ grace: 0 }).handle(flow, (_input, run) => handler(run))
  await worker.start()
  return worker
}

export async function workOnChildren(mill: Mill, handler: Handler<Child>): Promise<Worker<string>> {
  const worker = mill.worker({ grace: 0, concurrency: 100 }).handle(child, handler)
  await worker.start()
  return worker
}

/** Starts a worker and one workflow, and returns its id. */
export async function startFlow(
  mill: Mill,
  handler: FlowHandler,
  options: EnqueueOptions = {},
): Promise<string> {
  await workOn(mill, handler)
  return (await mill.enqueue(flow, undefined, options)).id
}

/** Waits until the job is suspended, after this run or a later one. */
export async function untilSuspended(sql: Client, id: string, run = 1): Promise<void> {
  const text = `select from ready where job_id = $1 and reason = 'suspend' and run >= $2`
  await until(async () => (await sql.query(text, [id, run])).rowCount)
}

/** Waits for the end of a job. Returns its result, or its state and error. A manual clock moves a little meanwhile. */
export async function endOf(t: Setup | ManualSetup, id: string): Promise<unknown> {
  let polls = 0
  const job = await until(async () => {
    if ('clock' in t) t.clock.advance(Math.min(250, 10 * ++polls))
    const found = await t.mill.jobs.get(id)
    return found?.state !== 'pending' && found?.state !== 'running' && found
  })
  if (job.state === 'dead') return `dead: ${job.error?.name}: ${job.error?.message}`
  return job.state === 'completed' ? job.result : job.state
}

export async function stepsOf(sql: Client, id: string): Promise<readonly string[]> {
  const { rows } = await sql.query(
    'select name, outcome from job_steps where job_id = $1 order by entry',
    [id],
  )
  return rows.map(({ name, outcome }) => `${name} ${outcome}`)
}

export async function outcomesOf(sql: Client, id: string): Promise<readonly string[]> {
  const { rows } = await sql.query(
    'select outcome, failures from timeline where job_id = $1 order by entry',
    [id],
  )
  return rows.map(({ outcome, failures }) => `${outcome} ${failures}`)
}

/** Waits until the job has this many children, and returns their ids. */
export function childrenOf(sql: Client, id: string, count = 1): Promise<string[]> {
  return until(async () => {
    const { rows } = await sql.query(
      'select child_id from children where parent_id = $1 order by name, position',
      [id],
    )
    return rows.length >= count && rows.map((row): string => row.child_id)
  })
}

export function fail(error: Error = new Error('busy')): never {
  throw error
}

/** Deletes the records of children, as soon as one has ended and is reported. */
export const deleteChildren = ({ mill }: Setup): Promise<number> =>
  until(
    async () => (await mill.jobs.cleanup({ kind: 'child', finishedBefore: new Date() })).applied,
  )

/** Returns the id of a dead workflow whose hook has completed. */
export async function hookedWorkflow(
  mill: Mill,
  { hasChild = false }: { hasChild?: boolean } = {},
): Promise<string> {
  const refund = defineJob('refund', { input: typed<HookInput>() })
  const order = defineJob('order', { whenDead: refund, retry: { failures: 1 } })
  const ship = defineJob('ship', { retry: { failures: 1 } })
  const worker = mill
    .worker()
    .handle(refund, () => undefined)
    .handle(ship, () => fail())
    .handle(order, (_input, run) =>
      hasChild ? run.call(ship, undefined) : run.step('ship', () => fail()),
    )
  await worker.start()
  const { id } = await mill.enqueue(order)
  await mill.jobs.wait((await mill.jobs.wait(id)).hook ?? '')
  await worker.stop()
  return id
}

/** Returns the id of a dead workflow with the completed step `draft`, and a stored carry. */
export async function carryingWorkflow(mill: Mill): Promise<string> {
  const report = defineJob('report', { carry: 0, retry: { failures: 1 } })
  const worker = mill.worker().handle(report, async (_input, run) => {
    run.carry = await run.step('draft', () => 1)
    await run.checkpoint()
    fail()
  })
  await worker.start()
  const { id } = await mill.enqueue(report)
  await mill.jobs.wait(id)
  await worker.stop()
  return id
}
