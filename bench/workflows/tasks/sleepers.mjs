import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { defineJob, typed } from 'millrace'
import { open } from '../millrace.mjs'
import { countSuspended, untilRecorded, untilSuspended } from './records.mjs'

const sleeper = defineJob('sleeper', { input: typed() })
const noop = defineJob('noop', { input: typed() })
const sleep = (_, run) => run.sleep('a day', '1d')
const numbers = (length) => Array.from({ length }, (_, number) => number)
const [BESIDE, WITHOUT] = [0, 1]

/**
 * The server's microseconds for the claim of a job, beside sleeping workflows and without them.
 *
 * @type {import('./index.mjs').OwnTask}
 */
export async function sleepers(own, options) {
  const { sleepers: count, drains, jobsOfDrain, secondUrl } = options
  await own.mill.enqueueMany(sleeper, numbers(count))
  const worker = own.mill.worker({ concurrency: 2_000 }).handle(sleeper, sleep)
  await worker.start()
  await untilSuspended(own, count)
  await worker.stop()
  // As if that worker had lived for another minute. Otherwise the next one would run each sleeper once more.
  await own.pool.query('truncate millrace.suspensions')

  const sides = []
  for (const url of [own.url, secondUrl]) {
    await own.pool.query(
      `alter database ${new URL(url).pathname.slice(1)} set compute_query_id = on`,
    )
    const side = await open({ url, options })
    await side.pool.query('create extension pg_stat_statements')
    await side.pool.query('vacuum analyze')
    sides.push(side)
  }
  const times = [[], []]
  // The first turn warms up.
  for (let turn = 0; turn <= drains; turn += 1) {
    for (const index of turn % 2 === 0 ? [BESIDE, WITHOUT] : [WITHOUT, BESIDE]) {
      const micros = await timeClaims(sides[index], jobsOfDrain)
      await untilRecorded(sides[index], { completed: (turn + 1) * jobsOfDrain, steps: 0 })
      if (turn > 0) times[index].push(micros)
    }
  }
  assert.equal(await countSuspended(own), count, 'a sleeper woke up')
  await Promise.all(sides.map((side) => side.close()))
  const medians = times.map((all) => all.toSorted((a, b) => a - b)[all.length >> 1])
  return { value: medians[BESIDE], baseline: medians[WITHOUT] }
}

/** @type {(side: import('../millrace.mjs').Own, count: number) => Promise<number>} */
async function timeClaims({ mill, pool }, count) {
  await mill.enqueueMany(noop, numbers(count))
  await pool.query('select pg_stat_statements_reset()')
  const events = new EventEmitter()
  let left = count
  const worker = mill
    .worker({ concurrency: 100 })
    .handle(sleeper, sleep)
    .handle(noop, () => {
      left -= 1
      if (left === 0) events.emit('drained')
    })
  await Promise.all([once(events, 'drained'), worker.start()])
  await worker.stop()
  const { rows } = await pool.query(
    'select sum(total_exec_time) as ms from pg_stat_statements where query ~ $1',
    ['insert into [^ ]*leases'],
  )
  assert.ok(rows[0].ms > 0, 'pg_stat_statements has no claim')
  return (rows[0].ms / count) * 1_000
}
