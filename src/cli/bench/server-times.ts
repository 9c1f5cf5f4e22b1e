import type pg from 'pg'
import type { BenchResults, ServerInfo } from './results.ts'
import { elapsedSince } from './stopwatch.ts'
import { percentile } from '../../core/numbers.ts'

/**
 * Measures the network and the disk of the server without Millrace: the time of a round trip and of a
 * commit. They are printed next to the results, for comparison.
 */
export async function measureServer(
  client: pg.Client,
  schema: string,
): Promise<Pick<BenchResults, 'server' | 'roundTripMs' | 'commitMs'>> {
  const { rows } = await client.query<ServerInfo>(READ_SERVER_INFO)
  const server = rows[0] ?? { version: 'unknown', synchronousCommit: 'unknown' }
  const roundTripMs = await measureMedian(() => client.query('select 1'))
  const table = `${schema}.commits`
  await client.query(`create table ${table} (at timestamptz not null)`)
  const commitMs = await measureMedian(() => client.query(`insert into ${table} values (now())`))
  return { server, roundTripMs, commitMs }
}

const WARM_UP_SAMPLES = 20
const SAMPLES = 200

async function measureMedian(query: () => Promise<unknown>): Promise<number> {
  const times: number[] = []
  for (let count = 0; count < WARM_UP_SAMPLES + SAMPLES; count += 1) {
    const start = process.hrtime.bigint()
    await query()
    if (count >= WARM_UP_SAMPLES) times.push(elapsedSince(start))
  }
  return percentile(times, 0.5)
}

const READ_SERVER_INFO = `
select
  current_setting('server_version') as version,
  current_setting('synchronous_commit') as "synchronousCommit"`
