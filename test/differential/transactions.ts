import { Client } from 'pg'

/** Calls `add('rolled back')` and `add('committed')`, each in a transaction that ends in that way. */
export async function rollBackAndCommit(
  url: string,
  add: (client: Client, name: string) => Promise<unknown>,
): Promise<void> {
  const client = new Client(url)
  await client.connect()
  try {
    for (const [name, end] of Object.entries({ 'rolled back': 'rollback', committed: 'commit' })) {
      await client.query('begin')
      await add(client, name)
      await client.query(end)
    }
  } finally {
    await client.end()
  }
}
