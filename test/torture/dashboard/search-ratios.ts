import type { Client } from 'pg'
import { atMost, median } from '../ratio.ts'
import type { Gate } from '../ratio.ts'
import { FILLED } from './fill-jobs.ts'
import type { ServedDashboard } from './served-dashboard.ts'

/** A search of the page, and the query that one would type into psql for the same jobs. */
interface SearchCase {
  readonly what: string
  readonly filter: object
  readonly plain: string
}

const PAGE_SIZE = 50
const MAX_RATIO = 3
// One round can take half a minute.
const MAX_ROUNDS = 5

const newest = (condition: string): string =>
  `select id from jobs where ${condition} order by id desc limit ${PAGE_SIZE}`

const CASES: readonly SearchCase[] = [
  {
    what: 'a field',
    filter: { search: 'order=ord_4711' },
    plain: newest(`payload ->> 'order' = 'ord_4711'`),
  },
  // Most inputs have this digit somewhere.
  {
    what: 'JSON',
    filter: { search: '"customer": 7' },
    plain: newest(`payload ->> 'customer' = '7'`),
  },
  {
    what: 'a text',
    filter: { search: 'ord_4711"' },
    plain: newest(`payload::text like '%ord\\_4711"%'`),
  },
  {
    what: 'a rare kind among completed jobs',
    filter: { state: ['completed'], kind: [FILLED.rareKind] },
    plain: `select job_id as id from finished where state = 'completed' and kind = '${FILLED.rareKind}' order by job_id desc limit ${PAGE_SIZE}`,
  },
]

/** Compares the time until the page is complete with that of plain SQL. The two take turns. */
export async function compareSearches(
  sql: Client,
  board: ServedDashboard,
  { rounds, log }: { readonly rounds: number; readonly log: (line: string) => void },
): Promise<readonly Gate[]> {
  const gates: Gate[] = []
  for (const { what, filter, plain } of CASES) {
    const pairs: (readonly [ours: number, plain: number])[] = []
    // The first round loads tables into memory and does not count.
    for (let round = 0; round <= Math.min(rounds, MAX_ROUNDS); round += 1) {
      const start = performance.now()
      const found = await searchPage(board, filter)
      const middle = performance.now()
      const { rows } = await sql.query<{ id: string }>(plain)
      if (round > 0) pairs.push([middle - start, performance.now() - middle])
      const expected = rows.map(({ id }) => id)
      if (found.join() === expected.join()) continue
      throw new Error(`the search for ${what} found [${found.join()}], not [${expected.join()}]`)
    }
    const [ours, theirs] = [0, 1].map((side) =>
      median(pairs.map((pair) => pair[side] ?? 0)).toFixed(0),
    )
    log(`search for ${what}: ${ours} ms, plain SQL ${theirs} ms`)
    const ratio = median(pairs.map(([one, other]) => one / other))
    gates.push(atMost(MAX_RATIO, `time of a search for ${what} to that of plain SQL`, ratio))
  }
  return gates
}

/** Follows the cursors, as the page does. */
async function searchPage(board: ServedDashboard, filter: object): Promise<readonly string[]> {
  const ids: string[] = []
  let cursor: string | null = null
  do {
    const body: object = { ...filter, cursor, limit: PAGE_SIZE - ids.length }
    const page: { items: readonly { id: string }[]; next: string | null } = Object(
      await board.send({ route: 'jobs/query', body }),
    )
    ids.push(...page.items.map(({ id }) => id))
    cursor = page.next
  } while (cursor !== null && ids.length < PAGE_SIZE)
  return ids
}
