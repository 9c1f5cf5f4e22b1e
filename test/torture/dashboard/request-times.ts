import type { Client } from 'pg'
import { median, quantile } from '../ratio.ts'
import type { TimedRequest } from './requests.ts'
import type { ServedDashboard } from './served-dashboard.ts'
import { workFor, workSince } from './server-work.ts'

/** The database time of a request, in milliseconds. */
export interface RequestTime {
  readonly request: TimedRequest
  /** On a busy machine, this is closest to the true cost of the request. */
  readonly min: number
  readonly median: number
  readonly p95: number
}

export interface RequestTimesOptions {
  readonly requests: readonly TimedRequest[]
  /** How often each request is sent. */
  readonly rounds: number
  /** The role of the dashboard's client. */
  readonly role: string
}

/** Sends the requests round-robin, so that noise on the machine affects all of them equally. */
export async function timeRequests(
  sql: Client,
  board: ServedDashboard,
  { requests, rounds, role }: RequestTimesOptions,
): Promise<readonly RequestTime[]> {
  const timed = requests.map((request) => ({ request, times: [] as number[] }))
  // The first round loads tables into memory and does not count.
  for (let round = 0; round <= rounds; round += 1) {
    for (const { request, times } of timed) {
      board.clearCache()
      if (request.sharesOverviewStats === true) await board.send({ route: 'overview' })
      const before = await workFor(sql, role)
      await board.send(request)
      const { ms } = workSince(before, await workFor(sql, role))
      if (round > 0) times.push(ms)
    }
  }
  return timed.map(({ request, times }) => ({
    request,
    min: Math.min(...times),
    median: median(times),
    p95: quantile(times, 0.95),
  }))
}

export function isWithinBudget({ request, p95 }: RequestTime): boolean {
  return p95 <= request.budget
}

/** A table with a row for each request. */
export function requestTimesText(times: readonly RequestTime[]): string {
  const rows = times.map((time) => [
    time.request.page,
    time.request.what,
    time.min.toFixed(0),
    time.median.toFixed(0),
    time.p95.toFixed(0),
    String(time.request.budget),
    isWithinBudget(time) ? '' : 'EXCEEDED',
  ])
  return tableText([['page', '', 'min ms', 'median ms', 'p95 ms', 'budget ms', ''], ...rows])
}

function tableText(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]?.map((_each, column) =>
    Math.max(...rows.map((row) => row[column]?.length ?? 0)),
  )
  return rows
    .map((row) =>
      row
        .map((cell, column) => {
          const width = widths?.[column] ?? 0
          return column < 2 ? cell.padEnd(width) : cell.padStart(width)
        })
        .join('  ')
        .trimEnd(),
    )
    .join('\n')
}
