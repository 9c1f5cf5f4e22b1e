import type { JobState } from 'millrace'
import { joinQueue } from '../../src/core/stored-queue.ts'
import { OWN_ROWS } from '../jobs/stored-jobs.ts'
import { year } from './scene.ts'
import type { Fields, TableRow } from './scene.ts'

/** How a job differs from the default one. */
export interface Traits {
  readonly state?: JobState
  readonly kind?: string
  readonly queue?: string
  readonly group?: string
  readonly key?: string
  readonly parent?: string
  readonly jobs?: Fields
  readonly ready?: Fields
  readonly finished?: Fields
  readonly journal?: Fields
}

export const INPUT: Fields = { customer: 7, note: 'urgent', plan: 'pro' }
export const ERROR: Fields = { name: 'HttpError', message: 'refused', status: 503, code: 'BUSY' }

/** By default, a job was created in 2003, had a failure in 2010, and died in 2012. */
export function jobRows(id: string, traits: Traits = {}): TableRow[] {
  const { state = 'dead', kind = 'mail', key: dedup_key, parent } = traits
  const queue = joinQueue(traits.queue ?? 'out', traits.group ?? 'acme')
  const job = { id, kind, queue, dedup_key, payload: INPUT, priority: 5, schedule: 'daily' }
  // A schedule has at most one job for each fire time.
  const boundary = new Date(Number(id.slice(2)))
  const run = { job_id: id, run: 1, failures: 1 }
  const failure = { ...run, at: year(2010), started_at: year(2006), outcome: 'retried' }
  const live = { ...run, kind, queue, dedup_key, priority: 5, lease_ms: 30_000, due_at: year(2200) }
  const rows: TableRow[] = [
    ['jobs', { ...job, created_at: year(2003), boundary, ...traits.jobs }],
    ['journal', { ...failure, ...traits.journal }],
    ...['logs', 'carries', 'outputs', 'signals', 'steps'].map((table): TableRow => [
      table,
      { ...OWN_ROWS[table], job_id: id },
    ]),
  ]
  const link = { child_id: id, parent_id: parent, name: id, position: 0, run: 1 }
  const outcome = state === 'pending' || state === 'running' ? null : state
  if (parent !== undefined) rows.push(['children', { ...link, outcome }])
  if (state === 'pending') return [...rows, ['ready', { ...live, sibling: id, ...traits.ready }]]
  const lease = { worker: 'worker', started_at: year(2011), lease_ends_at: year(2200) }
  if (state === 'running') return [...rows, ['leases', { ...live, ...lease }]]
  const death = state === 'dead' && { reason: 'failed', error: ERROR }
  const end = { ...run, kind, queue, state, finished_at: year(2012), ...death }
  return [
    ...rows,
    ['finished', { ...end, ...traits.finished, ...(state !== 'dead' && { reason: null }) }],
  ]
}
