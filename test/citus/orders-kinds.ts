import { defineJob, defineOutbox, typed } from 'millrace'
import type { HookInput, JobKind, OutboxDefinition, Schema } from 'millrace'

export interface Order {
  readonly tenant: number
  readonly id: number
}

type Kind<Input, Others = unknown> = JobKind<
  { name: string; input: Input; parsed: Input; carry: undefined; result: unknown } & Others
>

export const PARTITIONS = 3
const RETRIES = {
  lease: '5s',
  retry: { failures: 200, backoff: { type: 'fixed', base: 500 } },
} as const

export const ship: Kind<Order> = defineJob('ship', { ...RETRIES, input: typed<Order>() })
export const updates: OutboxDefinition<{ name: string; input: Order; message: Order }> =
  defineOutbox('updates', {
    ...RETRIES,
    message: typed<Order>(),
    key: ({ tenant }) => String(tenant),
    onDead: 'continue',
  })
export const review: Kind<number, { signals?: { approved: Schema } }> = defineJob('review', {
  ...RETRIES,
  input: typed<number>(),
  result: typed<number>(),
  dedup: { key: String, scope: 'live' },
  signals: { approved: typed<true>() },
})
export const hook: Kind<HookInput> = defineJob('hook', { input: typed<HookInput>() })
