/** A plain transaction on a client of `pg`. Unlike `run.transaction`, it does not complete the job. */
export async function inTransaction(client, work) {
  await client.query('begin')
  try {
    await work(client)
    await client.query('commit')
  } catch (error) {
    await client.query('rollback')
    throw error
  }
}

/** The same on a connection of a pool. */
export async function inPoolTransaction(pool, work) {
  const client = await pool.connect()
  await inTransaction(client, work).finally(() => client.release())
}
