import type { TestMill } from 'millrace/testing'
import { expect } from 'vitest'
import { wantedSlots } from '../../support/wanted-slots.ts'
import { between, oneOf, pick, seededRandom } from '../random.ts'
import type { Random } from '../random.ts'
import {
  handlers,
  hooked,
  inTransaction,
  keyed,
  order,
  parent,
  rated,
  rerun,
  serial,
} from './application.ts'
import type { Task } from './application.ts'

const ROUNDS = 12
const FEATURES = [keyed, rated, hooked, rerun, serial, parent, order] as const
const BEHAVIOURS = ['complete', 'fail-once', 'give-up', 'hold', 'pause', 'sleep'] as const

interface Trial {
  readonly mill: TestMill
  readonly random: Random
  readonly feature: (typeof FEATURES)[number]
}

/** Acts at random while no worker runs, and compares the wanted slots with what a new worker then does. */
export async function checkAutoscaling(mill: TestMill, seed: number): Promise<void> {
  const random = seededRandom(seed)
  // With few features, actions often meet the same key. Consecutive seeds cover all.
  const features = [FEATURES[seed % FEATURES.length] ?? keyed, oneOf(random, FEATURES)]
  const history = [`seed ${seed}`]

  for (let round = 0; round < ROUNDS; round += 1) {
    for (let left = between(random, 1, 3); left > 0; left -= 1) {
      const feature = oneOf(random, features)
      history.push(`${feature.name} ${await pick(random, ACTIONS)({ mill, random, feature })}`)
      // Ids of the same millisecond have no reproducible order.
      mill.advance(1)
    }
    const before = Object.keys(await wantedSlots(mill))
    const runs = await mill.drain(handlers)
    history.push(`ran [${runs.map(({ kind }) => kind).join()}]`)
    // Later runs may be consequences of the first.
    if (runs[0] !== undefined)
      expect(before, `runnable work wants a slot: ${history.join('; ')}`).toContain(runs[0].kind)

    const { rated: behindRate = 0, ...others } = await wantedSlots(mill)
    expect(others, `drained queues want no slot: ${history.join('; ')}`).toEqual({})
    expect(behindRate, `a rate keeps one slot at most: ${history.join('; ')}`).toBeLessThanOrEqual(
      1,
    )
  }
}

/** Each returns what it did. */
const ACTIONS: readonly (readonly [(trial: Trial) => Promise<string>, number])[] = [
  [add, 8],
  [changePending, 4],
  [advance, 3],
  [resolveDead, 1],
  [pauseOrResume, 1],
]

async function add({ mill, random, feature }: Trial): Promise<string> {
  const task: Task = { key: oneOf(random, ['a', 'b']), does: oneOf(random, BEHAVIOURS) }
  const delay = oneOf(random, [undefined, undefined, '10m'])
  if (feature.name === 'keyed' || feature.name === 'rated') {
    await mill.send(feature, task, { delay })
    return `send ${JSON.stringify({ ...task, delay })}`
  }
  const expires = oneOf(random, [undefined, '30m'])
  await mill.enqueue(feature, task, { delay, expires })
  return `enqueue ${JSON.stringify({ ...task, delay, expires })}`
}

async function changePending({ mill, random }: Trial): Promise<string> {
  const { items } = await mill.jobs.list({ state: 'pending' }).page()
  if (items.length === 0) return 'nothing'
  const job = oneOf(random, items)
  const isSignal = job.kind === 'order'
  const isDirect = random() < 0.3
  if (isDirect) await (isSignal ? mill.signal(order, job.id, 'paid', 1) : mill.jobs.cancel(job.id))
  else
    await inTransaction(mill, (tx) =>
      isSignal ? tx.signal(order, job.id, 'paid', 1) : tx.jobs.cancel(job.id),
    )
  return `${isSignal ? 'signal' : 'cancel'} pending job ${items.indexOf(job)} (${job.kind})${isDirect ? '' : ' in a transaction'}`
}

async function advance({ mill, random }: Trial): Promise<string> {
  const duration = oneOf(random, ['7m', '45m', '70m'])
  mill.advance(duration)
  return `advance ${duration}`
}

async function resolveDead({ mill, random, feature }: Trial): Promise<string> {
  const [job] = (await mill.jobs.list({ state: 'dead', kind: feature.name }).page()).items
  if (job === undefined) return 'nothing'
  const method = oneOf(random, ['retry', 'remove'])
  await mill.jobs[method](job.id)
  return `${method} a dead job`
}

async function pauseOrResume({ mill, random, feature }: Trial): Promise<string> {
  const method = oneOf(random, ['pause', 'resume', 'resume'])
  const options = oneOf(random, [{}, { group: 'a' }])
  await mill.queues[method](feature.name, options)
  return `${method} ${JSON.stringify(options)}`
}
