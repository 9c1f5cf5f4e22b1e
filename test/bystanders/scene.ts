import { afterAll, beforeAll, expect } from 'vitest'
import { boardOf } from '../dashboard/board.ts'
import { millrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'

export type Fields = Readonly<Record<string, unknown>>
export type TableRow = readonly [table: string, columns: Fields]

/** Commands use the real clock, so all times are years away from the present. */
export const year = (number: number): Date => new Date(Date.UTC(number, 0))

/** Ids sort by their number. */
export const idOf = (number: number): string => `01${String(number).padStart(24, '0')}`

// The tables that are compared, each with the expression that names the owner of a row.
const OWNERS: Readonly<Record<string, string>> = {
  jobs: 'id',
  ready: 'job_id',
  leases: 'job_id',
  finished: 'job_id',
  journal: 'job_id',
  logs: 'job_id',
  carries: 'job_id',
  steps: 'job_id',
  outputs: 'job_id',
  follow_ups: 'job_id',
  signals: 'job_id',
  children: `child_id || '/link'`,
  former_children: `child_id || '/link'`,
  outbox_line: 'job_id',
  outbox_heads: 'job_id',
  queues: `replace(queue, chr(31), '/')`,
  queue_limits: `replace(queue, chr(31), '/')`,
  schedules: 'schedule',
  locks: 'name',
  kinds: 'kind',
  kind_declarations: 'kind',
  streams: 'stream',
  events: `stream || '/' || event_offset`,
  consumers: `stream || '/' || consumer`,
}

/** One namespace for the file. No worker runs, so only the tested call changes rows. */
export function sharedSetup(): () => Setup {
  let t: Setup
  beforeAll(async () => {
    t = await setup()
  })
  afterAll(() => t.close())
  return () => t
}

export async function replaceRows({ sql }: Setup, rows: readonly TableRow[]): Promise<void> {
  const deletes = [...Object.keys(OWNERS), 'decisions'].map((table) => `delete from ${table}`)
  const inserts = [...new Set(rows.map(([table]) => table))].map((table) => {
    const records = rows.flatMap(([name, columns]) => (name === table ? [columns] : []))
    const names = [...new Set(records.flatMap((record) => Object.keys(record)))].join()
    const json = sql.escapeLiteral(JSON.stringify(records))
    return `insert into ${table} (${names}) select ${names} from json_populate_recordset(null::${table}, ${json})`
  })
  await sql.query([...deletes, ...inserts].join(';'))
}

/** The sorted owners that existed before the change, and have gained, lost or changed a row. */
export async function changedBy(t: Setup, change: () => Promise<unknown>): Promise<string[]> {
  const before = await readOwners(t)
  await change()
  const after = await readOwners(t)
  return [...before.keys()].filter((owner) => before.get(owner) !== after.get(owner)).toSorted()
}

// A change to a group's limits also sets these times in the row of its queue.
const CONTENT = `(to_jsonb(t) - 'changed_at' - 'used_at')::text`

async function readOwners({ sql }: Setup): Promise<Map<string, string>> {
  const selects = Object.entries(OWNERS).map(
    ([table, owner]) => `select ${owner} as owner, ${CONTENT} as content from ${table} t`,
  )
  const { rows } = await sql.query<{ owner: string; content: string }>(
    `select owner, string_agg(content, '' order by content) as content
     from (${selects.join(' union all ')}) r group by owner`,
  )
  return new Map(rows.map(({ owner, content }) => [owner, content]))
}

export async function runCommand(
  { url, schema }: Setup,
  args: readonly string[],
  exitCode = 0,
): Promise<void> {
  const { code, out, err } = await millrace([...args, '-d', url, '-s', schema])
  expect(code, `output: ${out}${err}`).toBe(exitCode)
}

/** Follows the cursor, because on a busy machine a step may reach its time limit. */
export async function post(t: Setup, route: string, body: Fields, expected = 200): Promise<void> {
  const { status, text } = await boardOf(t.mill, { allowDelete: true }).post(`api/${route}`, body)
  expect(status, `response: ${text}`).toBe(expected)
  const { next }: { next?: unknown } = JSON.parse(text)
  if (typeof next === 'string' && !('limit' in body))
    await post(t, route, { ...body, cursor: next })
}
