import { Client } from 'pg'

/** A session of the harness's own, whose loss shows with the next statement only. */
export async function connectClient(url: string): Promise<Client> {
  const client = new Client({ connectionString: url })
  client.on('error', () => undefined)
  await client.connect()
  return client
}
