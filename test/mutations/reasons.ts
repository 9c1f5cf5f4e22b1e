import { LOCKS_AND_LEASES } from './reasons/locks-and-leases.ts'
import type { Reason } from './reasons/reason.ts'
import { SCHEDULES_AND_RETENTION } from './reasons/schedules-and-retention.ts'
import { STREAMS_SIGNALS_AND_OUTBOXES } from './reasons/streams-signals-and-outboxes.ts'

export const REASONS: readonly Reason[] = [
  ...LOCKS_AND_LEASES,
  ...SCHEDULES_AND_RETENTION,
  ...STREAMS_SIGNALS_AND_OUTBOXES,
]

export function reasonFor(statement: string, condition: string): string | undefined {
  return REASONS.find(({ conditions }) => conditions[statement]?.includes(condition))?.reason
}
