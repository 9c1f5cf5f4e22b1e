import type { Client } from 'pg'
import { median, quantile } from '../ratio.ts'
import type { Look } from './looks.ts'
import type { ServedDashboard } from './served-dashboard.ts'
import { workFor, workSince } from './server-work.ts'

/** The database time of a request, in milliseconds. */
export interface LookTime {
  readonly look: Look
  /** On a busy machine, this is closest to the true cost of the request. */
  readonly least: number
  readonly median: number
  readonly p95: number
}

export interface LookTimesOptions {
  readonly looks: readonly Look[]
  /** How often each request is sent. */
  readonly rounds: number
  /** The role of the dashboard's client. */
  readonly role: string
}

/** Sends the requests round-robin, so that noise on the machine affects all of them equally. */
export async function timeLooks(
  sql: Client,
  board: ServedDashboard,
  { looks, rounds, role }: LookTimesOptions,
): Promise<readonly LookTime[]> {
  const timed = looks.map((look) => ({ look, times: [] as number[] }))
  // The first round loads tables into memory and does not count.
  for (let round = 0; round <= rounds; round += 1) {
    for (const { look, times } of timed) {
      board.forget()
      if (look.isBesideOverview === true) await board.ask({ route: 'overview' })
      const before = await workFor(sql, role)
      await board.ask(look)
      const { ms } = workSince(before, await workFor(sql, role))
      if (round > 0) times.push(ms)
    }
  }
  return timed.map(({ look, times }) => ({
    look,
    least: Math.min(...times),
    median: median(times),
    p95: quantile(times, 0.95),
  }))
}

export function isWithin({ look, p95 }: LookTime): boolean {
  return p95 <= look.budget
}

/** A table with a row for each request. */
export function lookTimesText(times: readonly LookTime[]): string {
  const rows = times.map((time) => [
    time.look.page,
    time.look.what,
    time.least.toFixed(0),
    time.median.toFixed(0),
    time.p95.toFixed(0),
    String(time.look.budget),
    isWithin(time) ? '' : 'EXCEEDED',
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
