import type { ClaimedRow } from '../../src/worker/claimed-row.ts'
import { NOON } from './mill.ts'

/** A job as a claim at noon returns it. */
export const CLAIMED: ClaimedRow = {
  job_id: '01ARZ3NDEKTSV4RRFFQ69G5FAV',
  run: 1,
  kind: 'visit',
  queue: 'default',
  priority: 5,
  failures: 0,
  due_at: NOON,
  created_at: NOON,
  dedup_key: null,
  lease_ms: 60_000,
  lease_ends_at: NOON + 60_000,
  payload: '{"page":1}',
  claim: 1,
  options: null,
  carry: null,
}
