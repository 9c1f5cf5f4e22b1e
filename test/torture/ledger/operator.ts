import { setTimeout as pause } from 'node:timers/promises'
import { DatabaseError } from 'millrace'
import type { JobFilter, RetryResult } from 'millrace'
import { between, pick } from '../random.ts'
import type { Application } from '../workflows/application.ts'
import { ACCOUNT_KIND } from './accounts.ts'
import { COMPENSATED, HOOK_KIND, ORDER_KINDS } from './order-workflow.ts'

/** Cancels and retries jobs manually, never with `force`. */
export interface Operator {
  /** One item for each job that it has changed, or that a hook has blocked. */
  readonly events: readonly string[]
  /** Does one random thing to recent jobs. */
  interfere(): Promise<void>
  /** Retries the jobs that no hook cleans up after. Returns whether there were any. */
  retryUnsettled(): Promise<boolean>
}

const RECENT_MS = 8_000
const RECENT_ORDERS = `
select id from millrace.jobs where kind = any ($1) order by created_at desc limit 12`

// A hook counts only if it belongs to the last end of its order.
const UNSETTLED = `
select job_id as id from millrace.finished
where state in ('dead', 'cancelled') and (
  kind = '${ACCOUNT_KIND}'
  or (kind = 'hookless-order' and (state = 'cancelled' or error ->> 'message' <> '${COMPENSATED}'))
  or job_id in (select hook_id from millrace.finished)
)`

const since = (ms: number) => new Date(Date.now() - ms)
const recent = (kind: string | readonly string[]) => ({ kind, createdAfter: since(RECENT_MS) })

export function createOperator({ mill, pool, random }: Application): Operator {
  const events: string[] = []
  const record = (event: string, count: number) => events.push(...Array<string>(count).fill(event))

  /** A frozen process may hold the lock of a job. */
  function rethrowUnlessRetryable(error: unknown): Pick<RetryResult, 'applied' | 'blocked'> {
    if (!(error instanceof DatabaseError && error.retryable)) throw error
    record(`error ${error.sqlstate}`, 1)
    return { applied: 0 }
  }

  async function cancel(event: string, which: string | JobFilter): Promise<void> {
    record(event, (await mill.jobs.cancel(which).catch(rethrowUnlessRetryable)).applied)
  }

  async function retry(event: string, which: string | string[] | JobFilter): Promise<void> {
    const { applied, blocked = [] } = await mill.jobs.retry(which).catch(rethrowUnlessRetryable)
    record(event, applied)
    for (const { reason } of blocked) record(`retry blocked (${reason})`, 1)
  }

  async function withRecentOrder(action: (id: string) => Promise<void>): Promise<void> {
    const { rows } = await pool.query<{ id: string }>(RECENT_ORDERS, [ORDER_KINDS])
    const order = rows[between(random, 0, rows.length - 1)]
    if (order !== undefined) await action(order.id)
  }

  /** If the hook is cancelled before it runs, the retry is allowed and makes the hook obsolete. */
  async function revokeCancel(id: string): Promise<void> {
    await cancel('cancel', id)
    const job = await mill.jobs.get(id)
    if (job?.state !== 'cancelled' || job.hook === undefined) return
    const { hook } = job
    await cancel('cancel of a hook', hook)
    await Promise.all([
      retry('retry after a cancelled hook', id),
      pause(between(random, 0, 5)).then(() => retry('retry', hook)),
    ])
  }

  const actions: readonly (readonly [() => Promise<void>, number])[] = [
    [() => withRecentOrder((id) => cancel('cancel', id)), 4],
    [() => withRecentOrder((id) => retry('retry', id)), 4],
    [() => withRecentOrder(revokeCancel), 4],
    [() => cancel('bulk cancel', { kind: ORDER_KINDS, createdAfter: since(1_500) }), 1],
    [() => cancel('cancel of an account', { kind: ACCOUNT_KIND }), 0.2],
    [() => retry('bulk retry', recent([...ORDER_KINDS, HOOK_KIND])), 2],
    [() => retry('bulk retry of hooks', recent(HOOK_KIND)), 1],
  ]

  return {
    events,
    interfere: () => pick(random, actions)(),
    async retryUnsettled() {
      const ids = (await pool.query<{ id: string }>(UNSETTLED)).rows.map(({ id }) => id)
      if (ids.length > 0) await retry('retry', ids)
      return ids.length > 0
    },
  }
}
