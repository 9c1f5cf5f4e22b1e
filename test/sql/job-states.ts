import type { Client } from 'pg'
import { defineJob, defineOutbox, typed } from 'millrace'
import type { HookInput } from 'millrace'
import { createId } from '../../src/core/id.ts'
import type { Setup } from '../support/mill.ts'
import { claimWithSql, retryWithSql } from '../support/transitions.ts'
import { child, childrenOf, fail, flow, untilSuspended, workOn } from '../workflows/flows.ts'
import type { FlowHandler } from '../workflows/flows.ts'

export const KEY = 'order "7"'
const dedup = { key: KEY, scope: 'pending' } as const
const refund = defineJob('refund', { input: typed<HookInput>() })
const updates = defineOutbox('updates', {
  message: typed<number>(),
  key: () => KEY,
  onDead: 'continue',
})

async function pending({ mill }: Setup): Promise<string> {
  return (await mill.enqueue(flow, undefined, { dedup })).id
}

export async function running(t: Setup): Promise<string> {
  const id = await pending(t)
  await claimWithSql(t.sql, id)
  return id
}

async function ended(t: Setup, handler: FlowHandler): Promise<string> {
  const id = await pending(t)
  const worker = await workOn(t.mill, handler)
  await t.mill.jobs.wait(id)
  await worker.stop()
  return id
}

async function suspended(t: Setup, handler: FlowHandler): Promise<string> {
  const id = await pending(t)
  const worker = await workOn(t.mill, handler)
  await untilSuspended(t.sql, id)
  await worker.stop()
  return id
}

async function pendingChild(t: Setup): Promise<string> {
  const parent = await pending(t)
  const worker = await workOn(t.mill, (run) =>
    run.id === parent ? run.call(flow, undefined) : run.callMany(child, [1, 2]),
  )
  const [id = ''] = await childrenOf(t.sql, parent)
  await untilSuspended(t.sql, parent)
  await untilSuspended(t.sql, id)
  await worker.stop()
  return id
}

type Arrange = (t: Setup) => Promise<string>

const after =
  (arrange: Arrange, change: (t: Setup, id: string) => Promise<unknown>): Arrange =>
  async (t) => {
    const id = await arrange(t)
    await change(t, id)
    return id
  }

const cancel = ({ mill }: Setup, id: string) => mill.jobs.cancel(id, { by: 'first' })
const dead: Arrange = (t) => ended(t, () => fail())

/** Each function brings a job into a state, leaves no worker running, and returns the id. */
export const JOB_STATES: Readonly<Record<string, Arrange>> = {
  unknown: async () => createId(0),
  due: pending,
  scheduled: async ({ mill }) =>
    (await mill.enqueue(flow, undefined, { delay: '1d', group: 'acme' })).id,
  'kept forever': async ({ mill }) =>
    (await mill.enqueue(flow, undefined, { keep: { cancelled: 'forever' } })).id,
  'kept briefly': async ({ mill }) =>
    (await mill.enqueue(flow, undefined, { keep: { cancelled: '1s' } })).id,
  hooked: async ({ mill }) => (await mill.enqueue(defineJob('flow', { whenCancelled: refund }))).id,
  running,
  'running beside a newer job': after(running, pending),
  'being cancelled': after(running, cancel),
  retrying: after(running, (t, id) => retryWithSql(t.sql, id)),
  'a held rerun': async (t) => {
    await running(t)
    return (
      await t.mill.enqueue(defineJob('flow', { dedup: { ...dedup, scope: 'live', rerun: true } }))
    ).id
  },
  'waiting for its outbox turn': async ({ mill }) =>
    (await mill.send(updates, 1, { delay: '1d' })).id,
  suspended: (t) => suspended(t, (run) => run.waitFor('go', { timeout: '1d' })),
  'the parent of a running and a pending child': after(
    (t) => suspended(t, (run) => run.callMany(child, [1, 2])),
    async ({ sql }, id) => claimWithSql(sql, (await childrenOf(sql, id))[0] ?? ''),
  ),
  'a grandparent': async (t) => {
    const id = await pendingChild(t)
    return (await t.sql.query('select parent_id from children where child_id = $1', [id])).rows[0]
      .parent_id
  },
  'a child': pendingChild,
  'a cancelled child': after(pendingChild, cancel),
  completed: (t) => ended(t, () => 1),
  cancelled: after(pending, cancel),
  dead,
  'dead beside a newer job': after(dead, pending),
}

/** The rows of all jobs, without ids and instants. */
export async function storedJobs(sql: Client): Promise<unknown> {
  const { rows } = await sql.query(`
    select
      j.kind, r.reason, f.state, f.queue, f.run, f.failures, f.decided_by, f.why,
      (f.prune_at - f.finished_at)::text as kept, f.was_due_at is not null as was_scheduled, f.hook_id is not null as has_hook,
      r.job_id is not null as is_pending, l.cancel_requested_at is not null as is_cancelling, l.cancel_by, l.cancel_why,
      c.position, c.outcome,
      array(select e.outcome from journal e where e.job_id = j.id order by e.id) as journal,
      array(
        select json_build_array(s.name, s.value, s.is_of_child, case when s.key like 'id:%' then s.key end)
        from signals s where s.job_id = j.id order by s.id
      ) as signals,
      (select count(*) from decisions) as decisions, (select count(*) from deferred_cancels) as deferred
    from jobs j
    left join ready r on r.job_id = j.id
    left join leases l on l.job_id = j.id
    left join finished f on f.job_id = j.id
    left join children c on c.child_id = j.id
    order by j.kind, c.position, j.id`)
  return rows
}
