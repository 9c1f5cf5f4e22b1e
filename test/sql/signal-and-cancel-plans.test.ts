// @module-tag slow
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { claimWithSql } from '../support/transitions.ts'
import { flow } from '../workflows/flows.ts'

const BACKLOG = `
  insert into jobs (id, kind, queue, payload, priority, created_at, dedup_key)
  select 'job ' || n, 'flow', 'default', 'null', 5, now(), n from generate_series(1, 6000) n;
  insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority, dedup_key)
  select 'job ' || n, 'default', 'flow', now(), 1, 0, 0, 5, n from generate_series(1, 2000) n;
  insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority, dedup_key)
  select 'job ' || n, 'w', 'default', 'flow', now(), now(), now(), 1, 1, 0, 5, n from generate_series(2001, 4000) n;
  insert into finished (job_id, state, kind, queue, run, failures, finished_at)
  select 'job ' || n, 'cancelled', 'flow', 'default', 1, 1, now() from generate_series(4001, 6000) n;
  insert into children (child_id, parent_id, name, position, run)
  select 'job ' || n, 'job 1', 'call', n, 1 from generate_series(2, 2000) n`

// A scan of the wrong index returns few rows, so this also counts the scans of such indexes.
const READS = `
  select
    sum(pg_stat_get_xact_tuples_returned(oid))::int as rows,
    json_object_agg(relname, pg_stat_get_xact_numscans(oid)) as scans
  from pg_class where relnamespace = current_schema()::regnamespace`

test.each(['auto', 'force_generic_plan'])(
  'signals and cancels do not read the backlog, with statistics from empty tables (%s)',
  async (mode) => {
    await using t = await setup()
    const { mill, sql } = t
    async function measure(key: string) {
      const enqueue = async () =>
        (await mill.enqueue(flow, undefined, { dedup: { key, scope: 'pending' } })).id
      const child = await enqueue()
      await claimWithSql(sql, child)
      const id = await enqueue()
      await sql.query(
        `insert into children (child_id, parent_id, name, position, run) values ($1, $2, 'call', 0, 1), ($2, 'job 1', $3, 0, 1)`,
        [child, id, key],
      )
      await sql.query(`begin; set local plan_cache_mode = ${mode}`)
      const [before] = (await sql.query(READS)).rows
      await sql.query(
        `select send_signal('flow', 'go', job_id => $1), send_signal('flow', 'go', dedup_key => $2),
           cancel_job($1), cancel_job($1), cancel_job($3)`,
        [id, key, child],
      )
      await mill.in(sql).jobs.cancel({ kind: flow, dedupKey: key })
      await mill.in(sql).jobs.cancel([id, child])
      await sql.query('set constraints all immediate')
      const [after] = (await sql.query(READS)).rows
      await sql.query('commit')
      const scanned = Object.keys(after.scans).filter(
        (name) => after.scans[name] > before.scans[name],
      )
      return { rows: after.rows - before.rows, scanned }
    }
    await sql.query('vacuum analyze jobs, ready, leases, finished, children, signals')
    await measure('first')
    await sql.query(BACKLOG)
    const { rows, scanned } = await measure('second')
    expect(rows).toBeLessThan(100)
    expect(scanned.filter((name) => !/key$|^children_(open|position)$/.test(name))).toEqual([])
  },
)
