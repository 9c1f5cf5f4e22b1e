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
  forMs: number,
): Promise<ViewerCalls> {
  const [one, many] = await Promise.all([
    callsOf(sql, url, { role: 'one_viewer', viewers: 1, forMs }),
    callsOf(sql, url, { role: 'many_viewers', viewers: MANY, forMs }),
  ])
  return { one, many }
}

interface Polling {
  readonly role: string
  readonly viewers: number
  readonly forMs: number
}

async function callsOf(
  sql: Client,
  url: string,
  { role, viewers, forMs }: Polling,
): Promise<number> {
  const own = await urlFor(sql, url, role)
  await using board = await serveDashboard(own)
  const end = performance.now() + forMs
  await Promise.all(Array.from({ length: viewers }, () => poll(board, end)))
  return (await workFor(sql, role)).calls
}

/** Polls like the page does, after the interval in the last response. */
async function poll(board: ServedDashboard, end: number): Promise<void> {
  while (performance.now() < end) {
    const answer = await board.ask({ route: 'overview' })
    await sleep(Math.min(refreshOf(answer), Math.max(0, end - performance.now())))
  }
}

function refreshOf(answer: unknown): number {
  if (typeof answer === 'object' && answer !== null && 'refresh' in answer) {
    if (typeof answer.refresh === 'number') return answer.refresh
  }
  throw new TypeError('expected a refresh interval in the overview')
}
