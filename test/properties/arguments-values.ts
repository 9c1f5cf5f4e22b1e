import { setImmediate } from 'node:timers/promises'
import { z } from 'zod'
import { jsonOf, typed } from 'millrace'
import type { Retry, Schema } from 'millrace'

export interface Order {
  tenant: string
  lines: { sku: number }[]
}

class OrderEntity implements Order {
  tenant = ''
  lines: Order['lines'] = []
}

/** Like a check in a database, it reads the value after the call has returned. */
function asyncSchema(): Schema<Order, Order> {
  const sync = zodSchema()['~standard']
  const validate = (value: unknown) => setImmediate().then(() => sync.validate(value))
  return { '~standard': { version: 1, vendor: 'test', validate } }
}

function zodSchema(): Schema<Order, Order> {
  return z.object({ tenant: z.string().regex(/^t/), lines: z.array(z.object({ sku: z.int() })) })
}

export const SCHEMAS: Record<'typed' | 'jsonOf' | 'sync' | 'async', () => Schema<Order, Order>> = {
  typed: typed<Order>,
  jsonOf: jsonOf<Order>,
  sync: zodSchema,
  async: asyncSchema,
}

export interface Values {
  readonly skus: readonly number[]
  readonly isInstance: boolean
  readonly isSet: boolean
  readonly count: number
}

/** Creates the arguments of one call, and remembers them. */
export interface Arguments {
  pass<T>(value: T): T
  order(): Order
  /** An array or a Set, with an item for each of several orders. */
  many<T>(item: (order: Order) => T): Iterable<T>
  options(): { at: Date; expires: Date; cost: number; retry: Retry }
  /** Changes every part of everything that was passed. */
  change(): void
}

export function createArguments({ skus, isInstance, isSet, count }: Values): Arguments {
  const passed: unknown[] = []
  const pass = <T>(value: T): T => (passed.push(value), value)
  function order(index = 0): Order {
    const fields = { tenant: `t${index}`, lines: skus.map((sku) => ({ sku })) }
    return pass(isInstance ? Object.assign(new OrderEntity(), fields) : fields)
  }
  return {
    pass,
    order,
    many<T>(item: (order: Order) => T): Iterable<T> {
      const items = Array.from({ length: count }, (_, index) => item(order(index)))
      return pass(isSet ? new Set(items) : items)
    },
    options: () =>
      pass({
        at: new Date('2040-01-01'),
        expires: new Date('2041-01-01'),
        cost: 2,
        retry: { failures: 3, backoff: { type: 'fixed', base: 5_000 } } as const,
      }),
    change(): void {
      const seen = new Set<unknown>()
      for (const value of passed) change(value, seen)
    },
  }
}

function change(value: unknown, seen: Set<unknown>): unknown {
  if (typeof value === 'number') return value + 1
  if (typeof value === 'string') return `changed ${value}`
  if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return undefined
  if (seen.has(value)) return value
  seen.add(value)
  if (value instanceof Date) value.setTime(value.getTime() + 86_400_000)
  else if (value instanceof Set) {
    for (const item of value) change(item, seen)
    value.clear()
  } else {
    for (const [name, field] of Object.entries(value)) Reflect.set(value, name, change(field, seen))
    if (Array.isArray(value)) value.length = 0
  }
  return value
}
