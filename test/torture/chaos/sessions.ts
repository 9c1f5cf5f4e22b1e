import { Client } from 'pg'

/** A session of the harness. If it is lost, only the next statement fails. */
export async function connectClient(url: string): Promise<Client> {
  const client = new Client({ connectionString: url })
  client.on('error', () => undefined)
  await client.connect()
  return client
}
