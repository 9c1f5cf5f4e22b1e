import { inBatches } from '../../peers/in-batches.mjs'
import { range } from '../../production/load.mjs'

export const TIMEOUT_MS = 60_000

/** The kind of a variant. Its jobs have groups if the variant has `groups`. */
export function kindOf({ groups, limits, batchSize, cap }) {
  return { name: 'work', queue: 'work', isGrouped: groups !== undefined, limits, batchSize, cap }
}

/** Enqueues `jobs`, for one group after the other. */
export async function enqueueJobs({ observer }, client, options) {
  const { jobs, groups, prefix = 'tenant' } = options
  const kind = kindOf(options)
  const list = range(jobs, (number) =>
    groups === undefined ? { number } : { number, group: `${prefix}-${number % groups}` },
  )
  await inBatches(list, 2_000, (some) => client.enqueueMany(kind, some))
  // The plans of the peers depend on statistics, which a database in use has.
  await observer.query('analyze')
}

/**
 * Fills Millrace's tables with copies of one due job, unless an earlier measurement has. With `names`, the
 * copies are spread over that many groups, or queues if the kind has no groups.
 */
export async function copyJobs({ observer, system }, client, options) {
  const { jobs, names } = options
  if (await observer.value('select exists (select from millrace.ready) as value')) return
  await client.enqueue(kindOf(options), { group: 'large-' })
  const { id } = system.WAITING_ROWS['millrace.jobs']
  const spread = names === undefined ? {} : { queue: `queue || i % ${names}` }
  const tables = { 'millrace.jobs': { id, ...spread }, 'millrace.ready': { job_id: id, ...spread } }
  await observer.multiply(tables, jobs - 1)
}

/** A promise for handlers that keep their slots until the measurement is over. */
export function createGate() {
  let open
  const opened = new Promise((resolve) => {
    open = resolve
  })
  return { opened, open }
}
