import { open } from 'millrace'
import { Client } from 'pg'
import { atMost } from '../ratio.ts'
import type { Gate } from '../ratio.ts'
import { fillJobs } from './fill-jobs.ts'
import { fillOthers } from './fill-others.ts'
import { timeRequests } from './request-times.ts'
import type { RequestTime } from './request-times.ts'
import { listRequests } from './requests.ts'
import { serveDashboard } from './served-dashboard.ts'
import { urlFor } from './server-work.ts'
import { countViewerCalls } from './viewers.ts'
import { compareSearches } from './search-ratios.ts'

/** How long the dashboard's requests take in a large database, and what fifty viewers cost. */
export interface DashboardOptions {
  readonly jobs: number
  /** How often each request is sent. */
  readonly rounds: number
  /** How long viewers poll. */
  readonly pollMs: number
  readonly log: (line: string) => void
}

export interface DashboardReport {
  readonly times: readonly RequestTime[]
  readonly gate: Gate
  readonly searches: readonly Gate[]
}

const DUE = 0.0252
const DEAD = 0.0028
const MAX_CALL_RATIO = 1.1

/** On an empty database of a server that was started with `COUNTING_SETTINGS`. */
export async function measureDashboard(
  url: string,
  { jobs, rounds, pollMs, log }: DashboardOptions,
): Promise<DashboardReport> {
  const sql = new Client({ connectionString: url })
  await sql.connect()
  try {
    await (await open(url, { migrate: 'auto', logger: false })).close()
    await sql.query('create extension if not exists pg_stat_statements')
    await sql.query('set search_path to millrace, public')
    const due = Math.round(jobs * DUE)
    await fillJobs(sql, { due, dead: Math.round(jobs * DEAD), ended: jobs - due }, log)
    await fillOthers(sql)
    await sql.query('vacuum analyze')
    // The first change of a page after a checkpoint logs all of it: not while it is measured.
    await sql.query('checkpoint')

    const role = 'dashboard_reader'
    await using board = await serveDashboard(await urlFor(sql, url, role))
    const times = await timeRequests(sql, board, {
      requests: await listRequests(sql),
      rounds,
      role,
    })
    const searches = await compareSearches(sql, board, { rounds, log })
    const { one, many } = await countViewerCalls(sql, url, pollMs)
    log(`statements for one viewer: ${one}, for fifty: ${many}`)
    return {
      times,
      searches,
      gate: atMost(MAX_CALL_RATIO, 'statements of fifty viewers to those of one', many / one),
    }
  } finally {
    await sql.end()
  }
}
