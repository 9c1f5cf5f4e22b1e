import { setTimeout as pause } from 'node:timers/promises'
import { atRate } from '../../production/load.mjs'
import { createObserver } from '../../production/observer.mjs'
import { kindOf } from './seed.mjs'

const INTERVAL_MS = 5
const WARM_UP_MS = 2_000
const MAX_WINDOW_MS = 15_000

// The pages of a statement include those of the functions that it calls.
const CLAIMS = `
  select sum(calls)::float8 as calls, sum(shared_blks_hit + shared_blks_read)::float8 as pages
  from pg_stat_statements
  where toplevel and query like '%within_group_rate%'`

/** A steady load on a limited queue, while a transaction keeps its snapshot and so all dead rows. */
export async function snapshot(session, options, measured) {
  const { groups, jobMs, concurrency, durationMs } = options
  const kind = kindOf(options)
  await session.prepare([kind])
  const holder = await createObserver(session.url)
  await holder.query('begin isolation level repeatable read; select count(*) from millrace.ready')
  const [producer, client] = [await session.connect(), await session.connect()]
  let started = 0
  await client.work({ kinds: [kind], concurrency }, () => {
    started += 1
    return pause(jobMs)
  })
  const claims = async () => (await session.observer.query(CLAIMS)).rows[0]
  async function load(ms) {
    const [before, first] = [await claims(), started]
    await atRate({ count: ms / INTERVAL_MS, intervalMs: INTERVAL_MS }, (number) =>
      producer.enqueue(kind, { group: `tenant-${number % groups}` }),
    )
    const after = await claims()
    const calls = after.calls - before.calls
    return [(after.pages - before.pages) / calls, (started - first) / calls]
  }
  await load(WARM_UP_MS)
  return session.measure({ measured, count: () => started }, async () => {
    const windowMs = Math.min(MAX_WINDOW_MS, durationMs / 4)
    const [firstPages, firstClaimJobs] = await load(windowMs)
    await load(durationMs - 2 * windowMs)
    const [lastPages, lastClaimJobs] = await load(windowMs)
    await holder.close()
    return { firstPages, lastPages, firstClaimJobs, lastClaimJobs }
  })
}
