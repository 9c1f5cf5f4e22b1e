import { defineJob, defineOutbox, typed } from 'millrace'
import type { JobKind, OutboxDefinition } from 'millrace'

/** `index` counts the messages of one key, from 0. */
export interface Message {
  readonly key: string
  readonly index: number
}

interface OutboxTypes {
  name: 'ordered'
  input: Message
  message: Message
}

interface GroupedTypes {
  name: 'grouped'
  input: Message
  parsed: Message
  carry: undefined
  result: unknown
}

// No message may die, because that would stop its key.
const POLICY = {
  lease: '3s',
  retry: { failures: 50, crashes: 50, backoff: { type: 'fixed', base: '10ms' } },
} as const

export const outbox: OutboxDefinition<OutboxTypes> = defineOutbox('ordered', {
  message: typed<Message>(),
  key: ({ key }) => key,
  onDead: 'continue',
  ...POLICY,
})

export const grouped: JobKind<GroupedTypes> = defineJob('grouped', {
  input: typed<Message>(),
  queue: 'grouped',
  group: ({ key }) => key,
  limits: { perGroup: { concurrency: 1 } },
  ...POLICY,
})
