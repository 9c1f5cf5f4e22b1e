// Runs this build's `migrate up` beside workers of the previous release, overlapping transactions and a report.
// Usage: DATABASE_URL=… node scripts/measure-upgrade.mjs --from <built checkout> [--jobs 1000000]
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { Pool } from 'pg'

/** @import * as Millrace from '../src/index.ts' */

const { values } = parseArgs({
  options: {
    from: { type: 'string' },
    jobs: { type: 'string', default: '1000000' },
    // In seconds.
    lease: { type: 'string', default: '10' },
    transaction: { type: 'string', default: '3' },
    report: { type: 'string', default: '15' },
  },
})
const url = process.env['DATABASE_URL'] ?? ''
if (url === '' || values.from === undefined)
  throw new Error(
    'Set DATABASE_URL, and pass --from with a built checkout of the previous release.',
  )
/** @type {typeof Millrace} */
const earlier = await import(pathToFileURL(resolve(values.from, 'dist/index.js')).href)
const schema = `upgrade_${process.pid}`
const pool = new Pool({ connectionString: url })
const lease = Number(values.lease) * 1_000
const transactionMs = Number(values.transaction) * 1_000
/** @param {string} name */
const define = (name) => earlier.defineJob(name, { queue: name, lease })
const kinds = { quick: define('quick'), transfer: define('transfer'), long: define('long') }
const done = new AbortController()
const lost = new Set()
const elapsed = () => process.uptime()

try {
  const mill = await earlier.open(url, { schema, migrate: 'auto' })
  try {
    await fill(Number(values.jobs))
    await measure(mill)
  } finally {
    await mill.close()
  }
} finally {
  await pool.query(`drop schema if exists ${schema} cascade`)
  await pool.end()
}

/**
 * Half of the jobs are scheduled and half have ended. A fifth have a signal.
 *
 * @param {number} count
 */
async function fill(count) {
  await pool.query(`
    set local search_path = ${schema};
    create table effects (id text);
    insert into jobs (id, kind, queue, payload, priority, created_at, dedup_key)
    select '01JA' || lpad(n::text, 22, '0'), 'stored', 'stored', to_json(repeat('x', 100)), 5, now(), case when n % 10 = 1 then n end
    from generate_series(1, ${count}) n;
    insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
    select id, queue, kind, now() + interval '1 day', 60000, 0, 0, 5 from jobs where right(id, 1) >= '5';
    insert into finished (job_id, state, kind, queue, finished_at, run, failures)
    select id, 'completed', kind, queue, now(), 1, 0 from jobs where right(id, 1) < '5';
    insert into signals (job_id, name, sent_at, is_of_child, is_new, value)
    select id, 'paid', now(), false, false, payload from jobs where right(id, 1) >= '8';
    analyze jobs, ready, finished, signals`)
}

/** @param {Millrace.Run} run */
function watch(run) {
  run.signal.addEventListener('abort', () => {
    if (run.signal.reason?.code === 'LEASE_LOST') lost.add(run.id)
  })
}

/**
 * @param {typeof kinds.quick} kind
 * @param {(run: Millrace.Run) => unknown} handler
 * @param {AbortSignal} signal
 */
async function work(kind, handler, signal) {
  const mill = await earlier.open(url, { schema })
  await mill
    .worker({ concurrency: 10 })
    .handle(kind, async (_input, run) => {
      watch(run)
      await handler(run)
    })
    .run({ signal })
  await mill.close()
}

/** @param {Millrace.Run} run */
function transfer(run) {
  return run.transaction(async (tx) => {
    // Holds the table of jobs too.
    await tx.enqueue(kinds.quick)
    await tx.query(`insert into ${schema}.effects select $1::text from pg_sleep($2)`, [
      run.id,
      transactionMs / 1_000,
    ])
  })
}

/**
 * @param {Millrace.Mill} mill
 * @param {typeof kinds.quick} kind
 * @param {number} intervalMs
 */
async function produce(mill, kind, intervalMs) {
  while (!done.signal.aborted) {
    await mill.enqueue(kind)
    await sleep(intervalMs)
  }
}

/** @param {Millrace.Mill} mill */
async function measure(mill) {
  const stop = new AbortController()
  /** @type {number[]} */
  const starts = []
  const workers = [
    work(kinds.quick, () => starts.push(elapsed()), stop.signal),
    work(kinds.transfer, transfer, stop.signal),
    work(kinds.long, () => done.signal.aborted || once(done.signal, 'abort'), stop.signal),
  ]
  const producers = [
    produce(mill, kinds.quick, 50),
    produce(mill, kinds.transfer, transactionMs / 7),
  ]
  // These run throughout, and renew their leases at different times.
  for (let count = 0; count < 5; count += 1) {
    await mill.enqueue(kinds.long)
    await sleep(700)
  }
  const report = pool.query(`set local application_name = 'report';
    select state, count(*) from ${schema}.all_jobs group by state; select pg_sleep(${Number(values.report)})`)

  const startedAt = elapsed()
  const cli = fileURLToPath(new URL('../dist/cli/main.js', import.meta.url))
  const child = spawn(process.execPath, [cli, 'migrate', 'up', '--schema', schema], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  const [exitCode] = await once(child, 'exit')
  const seconds = elapsed() - startedAt
  await sleep(2_000)
  const times = [startedAt, ...starts.filter((at) => at > startedAt), elapsed()]
  done.abort()
  await Promise.all([report, ...producers])
  stop.abort()
  await Promise.all(workers)

  const stall = Math.max(...times.slice(1).map((at, index) => at - (times[index] ?? at)))
  await summarise({ exitCode, seconds, stall })
}

/** @param {{ exitCode: number, seconds: number, stall: number }} result */
async function summarise({ exitCode, seconds, stall }) {
  const recovered = await pool.query(
    `select job_id from ${schema}.journal where outcome = 'stale-recovered'`,
  )
  for (const row of recovered.rows) lost.add(row.job_id)
  const { rows } = await pool.query(`
    select count(*)::int as committed, (count(*) - count(distinct id))::int as doubled,
      (select count(*)::int from ${schema}.journal where outcome in ('retried', 'dead')) as failed
    from ${schema}.effects`)
  const [{ committed, doubled, failed }] = rows
  process.stdout.write(`migrate up: ${seconds.toFixed(1)} s, exit code ${exitCode}
longest stall (no job started): ${stall.toFixed(1)} s
lost leases: ${lost.size}
failed runs: ${failed}
transactions: ${committed}, doubled: ${doubled}
`)
  process.exitCode = exitCode === 0 && lost.size + failed + doubled === 0 ? 0 : 1
}
