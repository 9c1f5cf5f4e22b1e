import { defineJob, defineOutbox, defineStream, typed } from 'millrace'
import type { JobKind, OutboxDefinition, StreamDefinition } from 'millrace'

// The load: one kind for each property that the history is checked for.

/** The lease of every job, and thus how long a dead worker keeps its jobs. */
export const LEASE_MS = 4_000

/** A job still completes if it loses its process again and again. */
const MANY_RETRIES = {
  lease: LEASE_MS,
  retry: { failures: 1_000, backoff: { type: 'fixed', base: '100ms' } },
} as const

interface KindTypes<Name extends string, Input, Carry = undefined> {
  name: Name
  input: Input
  parsed: Input
  carry: Carry
  result: unknown
}

/** Enqueues of one key are merged into one job, which does each of them once. */
export interface Gathered {
  readonly key: string
  readonly enqueues: readonly number[]
}

export const gathered: JobKind<KindTypes<'gathered', Gathered>> = defineJob('gathered', {
  ...MANY_RETRIES,
  input: typed<Gathered>(),
  dedup: ({ key }) => key,
  merge: (existing, incoming) => ({
    input: {
      key: incoming.input.key,
      enqueues: [...existing.input.enqueues, ...incoming.input.enqueues],
    },
  }),
})

/** Pauses once for each page, and keeps its position in its carry. */
export interface Paged {
  readonly number: number
  readonly pages: number
}

export const paged: JobKind<KindTypes<'paged', Paged, { page: number }>> = defineJob('paged', {
  ...MANY_RETRIES,
  input: typed<Paged>(),
  carry: { page: 0 },
})

/** Has `children` follow-ups when it has completed, and none before. */
export interface Parent {
  readonly number: number
  readonly children: number
  readonly failures: number
}

export const parent: JobKind<KindTypes<'parent', Parent>> = defineJob('parent', {
  ...MANY_RETRIES,
  input: typed<Parent>(),
})

export const child: JobKind<KindTypes<'child', { readonly parent: string }>> = defineJob('child', {
  ...MANY_RETRIES,
  input: typed<{ readonly parent: string }>(),
})

/** Not before it is due, and not after it expired. */
export interface Timely {
  readonly number: number
  readonly expiresAt: number
}

export const timely: JobKind<KindTypes<'timely', Timely>> = defineJob('timely', {
  ...MANY_RETRIES,
  input: typed<Timely>(),
})

export interface Numbered {
  readonly number: number
  readonly ms: number
}

/** In a queue of its own, with a cap. */
export const narrow: JobKind<KindTypes<'narrow', Numbered>> = defineJob('narrow', {
  ...MANY_RETRIES,
  queue: 'narrow',
  input: typed<Numbered>(),
})

/** Cancelled by its producer, a moment later. */
export const doomed: JobKind<KindTypes<'doomed', Numbered>> = defineJob('doomed', {
  ...MANY_RETRIES,
  input: typed<Numbered>(),
})

/** One job per key runs at a time, and runs once more if it was enqueued meanwhile. */
export const single: JobKind<KindTypes<'single', Numbered & { readonly key: string }>> = defineJob(
  'single',
  {
    ...MANY_RETRIES,
    input: typed<Numbered & { readonly key: string }>(),
    dedup: { key: ({ key }) => key, scope: 'live', rerun: true },
  },
)

export const tick: JobKind<KindTypes<'tick', undefined>> = defineJob('tick', MANY_RETRIES)

export const orders: StreamDefinition<{
  name: 'orders'
  input: { readonly n: number }
  data: { readonly n: number }
}> = defineStream('orders', { data: typed<{ readonly n: number }>() })

export interface Mail {
  readonly fails: number
}

export const mails: OutboxDefinition<{ name: 'mails'; input: Mail; message: Mail }> = defineOutbox(
  'mails',
  { ...MANY_RETRIES, message: typed<Mail>() },
)

export const LOCKS: readonly string[] = ['north', 'south']
