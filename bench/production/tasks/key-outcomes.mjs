import { inTransaction } from '../../peers/in-transaction.mjs'

/**
 * Enqueues a job for each of `keys`, if given. Returns a check that the later calls had the effect of
 * `keyMode`, so that a contender cannot be fast by doing less.
 */
export async function seedKeys({ observer, system }, { keyMode, keys = 0 }, { connection, write }) {
  // Negative numbers mark the original inputs.
  await inTransaction(connection, async (tx) => {
    for (let number = -keys; number < 0; number += 1) await write(tx, number)
  })
  const jobs = `(${system.PENDING_JOBS}) as job (key, input, due_at)`
  const lastDue = await observer.value(`select max(due_at)::text as value from ${jobs}`)
  return async (committed) => {
    const { rows } = await observer.query(
      `select count(*)::int as jobs, count(distinct key)::int as keys,
         count(*) filter (where (input ->> 'number')::int > 0)::int as "newInputs",
         count(*) filter (where due_at > $1)::int as postponed
       from ${jobs}`,
      [lastDue],
    )
    const count = keys === 0 ? committed : keys
    const expected = JSON.stringify({
      jobs: count,
      keys: count,
      newInputs: keyMode === 'keep' ? 0 : count,
      postponed: keyMode === 'debounce' ? count : 0,
    })
    const actual = JSON.stringify(rows[0])
    if (actual !== expected) throw new Error(`"${keyMode}" left ${actual}: expected ${expected}`)
  }
}
