import type { JobKind, Mill } from 'millrace'

/** Named arguments of `add_job`. Those that are undefined are omitted. */
export type Arguments = Readonly<Record<string, unknown>>

interface Connection {
  query(text: string, values: unknown[]): Promise<{ rows: { id?: unknown }[] }>
}

/** Calls `add_job` with untyped parameters, as a driver sends them. */
export async function addJob(
  sql: Connection,
  kind: string,
  named: Arguments = {},
): Promise<string> {
  const passed = Object.entries({ kind, ...named }).filter(([, value]) => value !== undefined)
  const list = passed.map(([name], index) => `${name} => $${index + 1}`).join(', ')
  const { rows } = await sql.query(
    `select add_job(${list}) as id`,
    passed.map(([, value]) => value),
  )
  return String(rows[0]?.id)
}

/** Publishes the kinds with a worker that claims nothing. */
export async function publish(
  { mill }: { readonly mill: Mill },
  kinds: readonly JobKind[],
): Promise<void> {
  const worker = mill.worker({ queues: ['unused'] })
  for (const kind of kinds) worker.handle(kind, () => undefined)
  await worker.start()
  await worker.stop()
}
