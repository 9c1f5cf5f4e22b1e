import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { untilRecorded } from './records.mjs'

const STEPS = 3

/**
 * Workflows of three empty steps a second. A caller waits for the last step and not for the result,
 * because some systems poll for results.
 *
 * @type {import('./index.mjs').Task}
 */
export async function steps(contender, { atOnce, durationMs }, measured) {
  const callers = Array.from({ length: atOnce }, () => ({
    started: 0,
    steps: 0,
    events: new EventEmitter(),
  }))
  const total = () => callers.reduce((sum, { started }) => sum + started, 0)
  const start = await contender.workOnSteps((number) => {
    const caller = callers[number]
    caller.steps += 1
    if (caller.steps === caller.started * STEPS) caller.events.emit('last step')
  })

  async function load() {
    const [before, begin] = [total(), performance.now()]
    const calling = callers.map(async (caller, number) => {
      do {
        caller.started += 1
        await Promise.all([once(caller.events, 'last step'), start(number)])
      } while (performance.now() < begin + durationMs)
    })
    await Promise.all(calling)
    const end = await untilRecorded(contender, { completed: total(), steps: total() * STEPS })
    const jobs = total() - before
    return { jobs, value: (jobs / (end - begin)) * 1_000 }
  }

  await load()
  await measured.begin()
  const result = await load()
  await measured.end()
  for (const caller of callers)
    assert.equal(caller.steps, caller.started * STEPS, 'a step was called twice')
  return result
}
