import type { Client } from 'pg'

/** What clients counted for a kind in each minute of a period. */
export interface MinuteCounts {
  readonly kind: string
  readonly queue?: string
  /** The first and the last minute, counted back from now. */
  readonly ago: readonly [number, number]
  readonly enqueued?: number
  readonly completed?: number
  /** The time of each run. */
  readonly runMs?: number
}

/** Stores these counts as rollups, so that a test needs no hour of traffic. */
export async function insertCounts(
  sql: Pick<Client, 'query'>,
  now: number,
  periods: readonly MinuteCounts[],
): Promise<void> {
  for (const { kind, queue = kind, ago, enqueued = 0, completed = 0, runMs = 200 } of periods) {
    await sql.query(
      `insert into rollups (at, queue, kind, enqueued, completed, failed, run_ms, run_times)
       select $1::timestamptz - n * interval '1 minute', $2, $3, $4, $5, 0, $5::int * $6::int, $5::int || array_fill(0, array[16])
       from generate_series($8::int, $7::int) n`,
      [new Date(now), queue, kind, enqueued, completed, runMs, ...ago],
    )
  }
}
