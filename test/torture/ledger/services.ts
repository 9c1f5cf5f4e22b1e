import { setTimeout as pause } from 'node:timers/promises'
import { GiveUp } from 'millrace'
import type { Pool } from 'pg'
import type { Operation, Order } from './order-plan.ts'

// Fake payment and shipping services. Like real ones, they know nothing of jobs: they accept the
// request of a handler that has lost its lease, and they ship an order that was refunded.

export const SERVICE_TABLES = `
create table service_requests (order_number int, operation text, count int not null, primary key (order_number, operation));
create table entries (key text primary key, order_number int not null, operation text, state text not null);
create index on entries (order_number)`

export const STEP_TIMEOUT_MS = 500

/** The message of the only error that proves that a request had no effect. */
export const DECLINED = 'declined'

export interface Services {
  /** Idempotent by key. Declines a key that was cancelled. */
  perform(operation: Operation, key: string): Promise<void>
  /** Undoes the request with this key, also if it has not arrived yet. */
  cancel(key: string): Promise<void>
  /** Undoes the payments that the order has now. */
  refund(): Promise<void>
}

const COUNT = `
insert into service_requests values ($1, $2, 1)
on conflict (order_number, operation) do update set count = service_requests.count + 1
returning count`
const PERFORM = `
insert into entries values ($1, $2, $3, 'active')
on conflict (key) do update set state = entries.state
returning state`
const FIND = 'select state from entries where key = $1'
const CANCEL = `
insert into entries values ($1, $2, null, 'undone')
on conflict (key) do update set state = 'undone'`
const REFUND = `
update entries set state = 'undone' where order_number = $1 and operation in ('card', 'debit')`

export function createServices(pool: Pool, { number, faults }: Order): Services {
  async function request(
    operation: Operation,
    effect: (isDeclined: boolean) => Promise<unknown>,
  ): Promise<void> {
    const { rows } = await pool.query<{ count: number }>(COUNT, [number, operation])
    const fault = faults[operation][(rows[0]?.count ?? 0) - 1]
    const [type, moment] = fault?.split(' ') ?? []
    if (moment === 'before') await misbehave(type)
    if (fault === 'late') await pause(4 * STEP_TIMEOUT_MS)
    await effect(fault === 'decline')
    if (moment === 'after') await misbehave(type)
  }

  return {
    perform: (operation, key) =>
      request(operation, async (isDeclined) => {
        // A key that has succeeded gets the same response again.
        const { rows } = await (isDeclined
          ? pool.query<{ state: string }>(FIND, [key])
          : pool.query<{ state: string }>(PERFORM, [key, number, operation]))
        if (rows[0]?.state !== 'active') throw new GiveUp(DECLINED)
      }),
    cancel: (key) => request('undo', () => pool.query(CANCEL, [key, number])),
    refund: () => request('undo', () => pool.query(REFUND, [number])),
  }
}

/** Fails, hangs or crashes. */
function misbehave(type: string | undefined): Promise<never> {
  if (type === 'fail') return Promise.reject(new Error('connection reset'))
  if (type === 'crash') process.kill(process.pid, 'SIGKILL')
  return new Promise(() => undefined)
}
