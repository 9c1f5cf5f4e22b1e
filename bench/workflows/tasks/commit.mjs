import { EventEmitter, once } from 'node:events'
import { defineJob, typed } from 'millrace'
import { createWaitHistogram } from '../../compare/waits.mjs'
import { untilRecorded } from './records.mjs'

const stepper = defineJob('stepper', { input: typed() })
const INSERT = { name: 'one_row', text: 'insert into one_row values ($1)' }
const STEPS = 100
const [STEP, COMMIT] = [0, 1]

/**
 * Milliseconds from the end of a step to the next line of the handler, and for the commit of one row.
 *
 * @type {import('./index.mjs').OwnTask}
 */
export async function commit(own, { commits }) {
  const { mill, pool } = own
  const waits = createWaitHistogram(2)
  const events = new EventEmitter()
  const client = await pool.connect()
  await client.query('create table one_row (id text collate "C" primary key)')
  const worker = mill.worker().handle(stepper, async (isTimed, run) => {
    for (let number = 0; number < STEPS; number += 1) {
      let ended = 0
      await run.step(`step ${number}`, () => {
        ended = performance.now()
      })
      const continued = performance.now()
      await client.query({ ...INSERT, values: [`${run.id}/${number}`] })
      if (!isTimed) continue
      waits.add(performance.now() - continued, COMMIT)
      waits.add(continued - ended, STEP)
    }
    events.emit('ended')
  })
  await worker.start()
  const jobs = 2 * Math.ceil(commits / STEPS)
  for (let number = 0; number < jobs; number += 1) {
    await Promise.all([once(events, 'ended'), mill.enqueue(stepper, number >= jobs / 2)])
  }
  client.release()
  await untilRecorded(own, { completed: jobs, steps: jobs * STEPS })
  return { value: waits.at(0.5, STEP), baseline: waits.at(0.5, COMMIT) }
}
