import { defineJob, typed } from 'millrace'
import type { JobKind } from 'millrace'

export interface Sync {
  readonly group?: string
  /** Its first run never ends, or fails. */
  readonly firstRun?: 'hangs' | 'fails'
}

export const LIMITS = { concurrency: 3, perGroup: { concurrency: 1 } } as const

type SyncKind<Name extends string> = JobKind<{
  name: Name
  input: Sync
  parsed: Sync
  carry: undefined
  result: unknown
}>

export interface GroupedKinds {
  readonly sync: SyncKind<'sync'>
  readonly flow: SyncKind<'flow'>
}

/** The kinds of an application before and after it began to use groups and limits. */
export function defineKinds(hasGroups: boolean): GroupedKinds {
  const options = {
    input: typed<Sync>(),
    queue: 'sync',
    lease: '2s',
    retry: { failures: 100, backoff: { type: 'fixed', base: '50ms' } },
    ...(hasGroups && { group: ({ group }: Sync) => group, limits: LIMITS }),
  } as const
  return { sync: defineJob('sync', options), flow: defineJob('flow', options) }
}
