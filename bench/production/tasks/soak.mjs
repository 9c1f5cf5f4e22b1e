import { setTimeout as pause } from 'node:timers/promises'
import { createWaitHistogram } from '../../compare/waits.mjs'
import { atRate, now, range } from '../load.mjs'

const INTERVAL_MS = 25
const DELAY_MS = 2_000
// The cleaner makes the size of the tables a sawtooth, so a slice has the mean of several readings.
const READINGS = 12
const KEEP = { completed: 0, dead: 0, cancelled: 0 }

const SIZES = `
  select
    sum(pg_total_relation_size(oid))::float8 as bytes,
    sum((xpath('//n/text()', query_to_xml(format('select count(*) as n from %s', oid::regclass), false, true, '')))[1]::text::int)::float8 as rows
  from pg_class
  where relnamespace = 'millrace'::regnamespace and relkind = 'r'`

/** A steady mixed load on two workers. A figure of the third slice is returned as `3:name`. */
export async function soak({ url, build, observer }, { durationMs, slices }) {
  const millrace = await import(build)
  const open = () => millrace.open(url, { migrate: 'auto', logger: false })
  const [producer, ...clients] = [await open(), await open(), await open()]
  await observer.query(
    'create table accounts as select i as id, 0 as cents from generate_series(0, 99) i',
  )
  const kinds = defineKinds(millrace)
  const waits = createWaitHistogram(slices)
  const runs = range(slices, () => 0)
  let slice = 0
  const handlers = defineHandlers(millrace, kinds, (dueAt) => {
    runs[slice] += 1
    if (dueAt !== undefined) waits.add(now() - dueAt, slice)
  })
  await Promise.all(clients.map((client) => client.worker().use(handlers).start()))

  const { plain, keyed, capped, flaky, payment, workflow } = kinds
  const mix = [plain, keyed, capped, flaky, keyed, payment, capped, workflow]
  const start = now()
  const load = atRate({ count: durationMs / INTERVAL_MS, intervalMs: INTERVAL_MS }, (number) => {
    const kind = mix[number % mix.length]
    const turn = Math.floor(number / mix.length)
    // Keyed jobs are delayed, so that calls meet a waiting job.
    const delay = kind === keyed || (kind === plain && turn % 2 === 0) ? DELAY_MS : 0
    return producer.enqueue(kind, { turn, dueAt: now() + delay }, { delay })
  })

  const result = {}
  for (let number = 0; number < slices; number += 1) {
    slice = number
    const figures = { tableRows: 0, tableMb: 0 }
    for (let reading = 1; reading <= READINGS; reading += 1) {
      await pause(Math.max(0, start + (durationMs * (slice + reading / READINGS)) / slices - now()))
      const [{ rows, bytes }] = (await observer.query(SIZES)).rows
      figures.tableRows += rows / READINGS
      figures.tableMb += bytes / 1e6 / READINGS
    }
    globalThis.gc()
    Object.assign(figures, {
      heapMb: process.memoryUsage().heapUsed / 1e6,
      runs: runs[slice],
      p50: waits.at(0.5, slice),
      p99: waits.at(0.99, slice),
    })
    for (const [name, value] of Object.entries(figures)) result[`${slice + 1}:${name}`] = value
  }
  await load
  await Promise.all([producer, ...clients].map((client) => client.close()))
  return result
}

function defineKinds({ defineJob, typed }) {
  const define = (name, options) => defineJob(name, { input: typed(), keep: KEEP, ...options })
  return {
    plain: define('plain'),
    keyed: define('keyed', { dedup: ({ turn }) => `document-${Math.floor(turn / 2)}` }),
    capped: define('capped'),
    flaky: define('flaky', { retry: { failures: 3, backoff: { type: 'fixed', base: '500ms' } } }),
    payment: define('payment'),
    workflow: define('workflow'),
    child: define('child'),
  }
}

/**
 * `onRun` gets the due time where the input has it: not for retries, resumed workflows and merged
 * jobs.
 */
function defineHandlers(millrace, kinds, onRun) {
  const timed = (handler) => (input, run) => {
    onRun(run.number === 1 ? input.dueAt : undefined)
    return handler(input, run)
  }
  const nothing = timed(() => {})
  const slow = timed(() => pause(20))
  // Each job fails once, and every tenth one until it is dead.
  const fail = timed(({ turn }, run) => {
    if (run.failures === 0 || turn % 10 === 0) throw new Error('a planned failure')
  })
  const pay = timed(({ turn }, run) =>
    run.transaction(async (tx) => {
      await tx.query('update accounts set cents = cents + 1 where id = $1', [turn % 100])
    }),
  )
  const steps = timed(async ({ turn }, run) => {
    await run.step('first', () => turn)
    await run.call(kinds.child, { turn })
    await run.step('last', () => turn)
  })
  return millrace
    .defineHandlers()
    .handle(kinds.plain, nothing)
    .handle(kinds.keyed, () => onRun())
    .handle(kinds.capped, slow, { concurrency: 2 })
    .handle(kinds.flaky, fail)
    .handle(kinds.payment, pay)
    .handle(kinds.workflow, steps)
    .handle(kinds.child, nothing)
}
