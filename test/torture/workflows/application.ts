import { defineJob, typed } from 'millrace'
import type { JobKind, Mill, Schema } from 'millrace'
import { Pool } from 'pg'
import { between } from '../random.ts'
import type { Random } from '../random.ts'
import type { Plan } from './plan.ts'

// What the workers and the senders share: the kind, and two tables beside those of Millrace.

export const TABLES = `
create table effects (id int generated always as identity, name text not null, key text, seen text not null);
create table requests (job_id text, name text, due_at timestamptz not null, primary key (job_id, name))`

/** Requests the signal of this name, or a cancel, from the senders after this many milliseconds. */
export const REQUEST = `
insert into requests values ($1, $2, now() + $3 * interval '1 millisecond') on conflict do nothing`

export const CANCEL = 'cancel'
export const OUTAGE = 'the service is down'

/** The workflows that the senders retry. One that died of anything else stays dead, for the checker. */
export const TO_RETRY: string = `
select job_id from millrace.finished f
where kind = 'planned' and (state = 'cancelled' or (state = 'dead' and error::text like '%${OUTAGE}%'))
  and not exists (select from millrace.children where child_id = f.job_id)`

export type Planned = JobKind<{
  name: 'planned'
  input: Plan | null
  parsed: Plan | null
  carry: undefined
  result: unknown
  signals?: { go: Schema }
}>

export const LEASE_MS = 2_000

/** Without a plan the job waits forever. */
export const planned: Planned = defineJob('planned', {
  input: typed<Plan | null>(),
  result: typed<unknown>(),
  signals: { go: typed<unknown>() },
  lease: LEASE_MS,
  retry: { failures: 1_000, backoff: { type: 'fixed', base: 10 } },
})

export interface Application {
  readonly mill: Mill
  readonly pool: Pool
  readonly random: Random
}

export interface Started {
  readonly id: string
  readonly plan: Plan
}

export function createPool(url: string): Pool & AsyncDisposable {
  const pool = new Pool({ connectionString: url, max: 5 })
  // A test may drop its database while the connections are still closing.
  pool.on('error', () => undefined)
  return Object.assign(pool, { [Symbol.asyncDispose]: () => pool.end() })
}

/** Few are cancelled, and early: a retry would also wake a workflow whose wake-up was lost. */
export async function start({ mill, pool, random }: Application, plan: Plan): Promise<Started> {
  const { id } = await mill.enqueue(planned, plan)
  if (random() < 0.25) await pool.query(REQUEST, [id, CANCEL, between(random, 0, 30) ** 2])
  return { id, plan }
}
