// A figure counts only if the database has the records of the work.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'

const INTERVAL_MS = 20
const TIMEOUT_MS = 30_000

/**
 * Waits for exactly these records. Returns when the query that found them was sent.
 *
 * @type {(contender: import('./index.mjs').Contender, expected: import('./index.mjs').Recorded) => Promise<number>}
 */
export async function untilRecorded(contender, expected) {
  const limit = performance.now() + TIMEOUT_MS
  for (;;) {
    await pause(INTERVAL_MS)
    const at = performance.now()
    const found = await contender.recorded()
    if (found.completed < expected.completed && at < limit) continue
    assert.deepEqual(found, expected)
    return at
  }
}

/** @type {(own: import('../millrace.mjs').Own) => Promise<number>} */
export async function countSuspended({ pool }) {
  const { rows } = await pool.query(
    `select count(*)::int from millrace.ready where reason = 'suspend'`,
  )
  return rows[0].count
}

/** @type {(own: import('../millrace.mjs').Own, count: number) => Promise<void>} */
export async function untilSuspended(own, count) {
  while ((await countSuspended(own)) < count) await pause(10 * INTERVAL_MS)
}
