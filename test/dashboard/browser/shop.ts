import { defineJob, typed } from 'millrace'
import type { JobKind, Mill } from 'millrace'

export interface Order {
  readonly order: string
  readonly amount: number
}

interface ChargeTypes {
  name: 'charge-card'
  input: Order
  parsed: Order
  carry: unknown
  result: unknown
}

/** A job that is dead at its first failure. */
export const charge: JobKind<ChargeTypes> = defineJob('charge-card', {
  input: typed<Order>(),
  queue: 'billing',
  retry: { failures: 1 },
})

/** Different inputs for `enqueueMany`. */
export function orders(count: number): readonly Order[] {
  return Array.from({ length: count }, (_, at) => ({ order: `ord_${at + 1}`, amount: 100 * at }))
}

/** Claims `count` due jobs, at most 500, and fails each with this error. */
export async function fail(mill: Mill, count: number, message: string): Promise<void> {
  const jobs = await mill.claim({ kinds: [charge], limit: count })
  await Promise.all(jobs.map((job) => job.fail(new Error(message))))
}
