import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { defineJob, typed } from 'millrace'
import { createWaitHistogram } from '../../compare/waits.mjs'

const loop = defineJob('loop', { input: typed(), signals: { next: typed() } })
const BURST = 20
const BURSTS = 20
const [OLD, YOUNG] = [0, 1]

/**
 * Milliseconds for an iteration of a loop that has restarted very often, and of one that has a hundredth of that.
 *
 * @type {import('./index.mjs').OwnTask}
 */
export async function restart({ mill, pool }, { iterations }) {
  const waits = createWaitHistogram(2)
  const client = await pool.connect()
  const events = new EventEmitter()
  /** @type {number[]} */
  let times = []
  const worker = mill.worker().handle(loop, async (count, run) => {
    const { data } = await run.receive('next', ['next'])
    assert.equal(data.number, count)
    await run.step('work', () => void times.push(performance.now()))
    if (data.isLast) events.emit('done')
    return run.restart(count + 1)
  })
  await worker.start()

  async function start() {
    const { id } = await mill.enqueue(loop, 0)
    let sent = 0
    /** Returns the time of each iteration. The signals are committed together, so sending is not measured. */
    return async (/** @type {number} */ count) => {
      times = []
      const done = once(events, 'done')
      await client.query('begin')
      for (const end = sent + count; sent < end; sent += 1) {
        const data = { number: sent, isLast: sent === end - 1 }
        await mill.in(client).signal(loop, id, 'next', data, { id: `${sent}` })
      }
      await client.query('commit')
      await done
      return times.slice(1).map((time, index) => time - times[index])
    }
  }

  const old = await start()
  await old(iterations)
  for (let burst = 0; burst < BURSTS; burst += 1) {
    const young = await start()
    await young(Math.ceil(iterations / 100))
    for (const ms of await old(BURST)) waits.add(ms, OLD)
    for (const ms of await young(BURST)) waits.add(ms, YOUNG)
  }
  client.release()
  return { value: waits.at(0.5, OLD), baseline: waits.at(0.5, YOUNG) }
}
