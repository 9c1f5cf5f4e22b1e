import { Client } from 'pg'

/** Runs a statement on a separate connection, and returns its rows. */
export async function runSql(
  url: string,
  text: string,
  values?: readonly unknown[],
): Promise<Record<string, unknown>[]> {
  const client = new Client({ connectionString: url })
  client.on('error', () => {})
  await client.connect()
  try {
    const result = await client.query<Record<string, unknown>>(text, values && [...values])
    return result.rows
  } finally {
    await client.end()
  }
}
