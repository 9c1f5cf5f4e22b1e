import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from 'pg'
import { serveDashboard } from './served-dashboard.ts'
import type { ServedDashboard } from './served-dashboard.ts'
import { urlFor, workFor } from './server-work.ts'

const MANY = 50

/** Statements that viewers of the overview cause. */
export interface ViewerCalls {
  readonly one: number
  readonly many: number
}

/**
 * One viewer and fifty viewers poll two dashboards at the same time, since the refresh interval depends on
 * how fast the database is.
 */
export async function countViewerCalls(
  sql: Client,
  url: string,
  durationMs: number,
): Promise<ViewerCalls> {
  const [one, many] = await Promise.all([
    callsOf(sql, url, { role: 'one_viewer', viewers: 1, durationMs }),
    callsOf(sql, url, { role: 'many_viewers', viewers: MANY, durationMs }),
  ])
  return { one, many }
}

interface Polling {
  readonly role: string
  readonly viewers: number
  readonly durationMs: number
}

async function callsOf(
  sql: Client,
  url: string,
  { role, viewers, durationMs }: Polling,
): Promise<number> {
  const own = await urlFor(sql, url, role)
  await using board = await serveDashboard(own)
  const end = performance.now() + durationMs
  await Promise.all(Array.from({ length: viewers }, () => poll(board, end)))
  return (await workFor(sql, role)).calls
}

/** Polls like the page does, after the interval in the last response. */
async function poll(board: ServedDashboard, end: number): Promise<void> {
  while (performance.now() < end) {
    const response = await board.send({ route: 'overview' })
    await sleep(Math.min(refreshOf(response), Math.max(0, end - performance.now())))
  }
}

function refreshOf(response: unknown): number {
  if (typeof response === 'object' && response !== null && 'refresh' in response) {
    if (typeof response.refresh === 'number') return response.refresh
  }
  throw new TypeError('expected a refresh interval in the overview')
}
