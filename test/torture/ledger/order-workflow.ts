import { setTimeout as pause } from 'node:timers/promises'
import { defineHandlers, defineJob, GiveUp, StepFailedError, typed } from 'millrace'
import type { Handlers, HookInput, JobKind, Mill, Run, Schema } from 'millrace'
import type { Pool } from 'pg'
import { LEASE_MS } from '../workflows/application.ts'
import { MAX_FAILURES } from './order-plan.ts'
import type { Operation, Order } from './order-plan.ts'
import { createServices, DECLINED, STEP_TIMEOUT_MS } from './services.ts'
import type { Services } from './services.ts'

type OrderKind<Name extends string> = JobKind<{
  name: Name
  input: Order
  parsed: Order
  carry: undefined
  result: unknown
  signals?: { expedite: Schema }
}>
type OrderRun = Run<OrderKind<'order' | 'hookless-order'>>

export const ORDER_KINDS: readonly string[] = ['order', 'hookless-order']
export const HOOK_KIND = 'undo-order'

/** The error of an order that has undone its own effects. */
export const COMPENSATED = 'not shipped, refunded'

const KEY_STEP = 'key of '
const retry = { failures: MAX_FAILURES, backoff: { type: 'fixed', base: 50 } } as const
const IN_PLACE = { retry, timeout: STEP_TIMEOUT_MS }
const JOB = { lease: LEASE_MS, timeout: 3_000, retry }
const ORDER = {
  ...JOB,
  input: typed<Order>(),
  result: typed<unknown>(),
  signals: { expedite: typed<unknown>() },
}

const pack = defineJob('pack', { ...JOB, input: typed<Order>() })
const undoOrder = defineJob(HOOK_KIND, { ...JOB, input: typed<HookInput<Order>>() })

export const hookedOrder: OrderKind<'order'> = defineJob('order', {
  ...ORDER,
  whenDead: undoOrder,
  whenCancelled: undoOrder,
})

/** No hook blocks its retry, so the operator retries it until it has shipped or compensated. */
export const hooklessOrder: OrderKind<'hookless-order'> = defineJob('hookless-order', ORDER)

export function createOrderHandlers(mill: Mill, pool: Pool): Handlers<string> {
  const handler = (order: Order, run: OrderRun) => fulfil(order, run, createServices(pool, order))
  return defineHandlers()
    .handle(hookedOrder, handler)
    .handle(hooklessOrder, handler)
    .handle(pack, (order, run) => createServices(pool, order).perform('pack', run.id))
    .handle(undoOrder, async ({ id, input, error }, run) => {
      // Otherwise the hook would hide a bug in the compensation.
      if (error?.message === COMPENSATED) return
      const keys = await run.step('find the keys', () => recordedKeys(mill, id))
      // By key, not by order: a request of the old handler may still be on its way.
      for (const key of keys)
        await run.step(`cancel ${key}`, () => createServices(pool, input).cancel(key))
    })
}

async function fulfil(order: Order, run: OrderRun, services: Services): Promise<void> {
  /** Returns whether the operation has succeeded. If not, it has no effect now or later. */
  async function tryTo(operation: Operation, options?: typeof IN_PLACE): Promise<boolean> {
    const key = await run.step(KEY_STEP + operation, (key) => key)
    try {
      await run.step(operation, () => services.perform(operation, key), options)
      return true
    } catch (error) {
      if (!(error instanceof StepFailedError)) throw error
      // `inDoubt` does not cover an error that the service returns after its effect.
      if (error.inDoubt || error.cause.message !== DECLINED)
        await run.step(`cancel ${operation}`, () => services.cancel(key), IN_PLACE)
      return false
    }
  }

  // Without options a step is retried in a new run, and hangs until the timeout of the job.
  const [isPaid] = await Promise.all([
    tryTo('card', IN_PLACE).then((isCharged) => isCharged || tryTo('debit')),
    run.step('reserve', (key) => services.perform('reserve', key)),
  ])
  if (isPaid) {
    await run.call(pack, order)
    // No signal comes, so the wait stays open and the worker may suspend the busy handler.
    await Promise.race([run.waitFor('expedite'), run.sleep('cooling-off', 300)])
    if (order.busyMs > 0) await pause(order.busyMs)
    if (await tryTo('ship', order.number % 2 === 0 ? IN_PLACE : undefined)) return
    await run.step('refund', () => services.refund(), IN_PLACE)
  }
  throw new GiveUp(COMPENSATED)
}

async function recordedKeys(mill: Mill, id: string): Promise<string[]> {
  const keys: string[] = []
  for await (const { name, value } of mill.jobs.steps(id)) {
    if (name.startsWith(KEY_STEP) && typeof value === 'string') keys.push(value)
  }
  return keys
}
