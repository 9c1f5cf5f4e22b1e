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
