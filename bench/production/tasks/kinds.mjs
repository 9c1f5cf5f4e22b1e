export const PLAIN = { name: 'plain' }

/** The kind of the large tables. One seeded database serves the cases of keys and of delayed jobs. */
export const WAITING = { name: 'waiting', isKeyed: true, isDelayed: true }

/** Fills the tables with keyed jobs that are due tomorrow, unless an earlier measurement has. */
export async function seedWaiting({ observer, system }, client, count) {
  if (count === 0) return
  const [table] = Object.keys(system.WAITING_ROWS)
  if (await observer.value(`select exists (select from ${table}) as value`)) return
  await client.enqueue(WAITING, { key: 'seed-0' })
  await observer.multiply(system.WAITING_ROWS, count - 1)
}
