import { expect, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { createEngine } from '../../../src/database/connect.ts'
import { defineJob, defineOutbox, defineStream, typed } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { openSettings } from '../../../src/open-options.ts'
import { NOON, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'
import { createPlanCounter } from './plan-counter.ts'

/** Starts a worker that calls `done` for each job. Returns how another client adds one. */
type Feature = (
  mill: Mill,
  done: () => void,
) => Promise<(producer: Mill, number: number) => Promise<unknown>>

const input = typed<number>()
const key = (number: number): string => `key ${number}`
const plain = defineJob('plain', { input })

const jobsOf =
  (kind: typeof plain): Feature =>
  async (mill, done) => {
    await mill.worker().handle(kind, done).start()
    return (producer, number) => producer.enqueue(kind, number)
  }

const FEATURES: Readonly<Record<string, Feature>> = {
  'no options': jobsOf(plain),
  'a dedup key': jobsOf(defineJob('plain', { input, dedup: key })),
  reruns: jobsOf(defineJob('plain', { input, dedup: { key, scope: 'live', rerun: true } })),
  'a serial key': jobsOf(
    defineJob('plain', {
      input,
      queue: 'serial',
      group: key,
      limits: { perGroup: { concurrency: 1 } },
    }),
  ),
  async 'a log, steps, a retry and a result'(mill, done) {
    const kind = defineJob('steps', {
      result: input,
      retry: { backoff: { type: 'fixed', base: 10 } },
    })
    const worker = mill.worker().handle(kind, async (_input, run) => {
      run.log('started')
      const result = await run.step('first', () => 1)
      if (run.number === 1) throw new Error('the first run fails')
      await run.step('second', done)
      return result
    })
    await worker.start()
    return (producer) => producer.enqueue(kind)
  },
  async 'a schedule'(mill, done) {
    const kind = defineJob('tick')
    await mill.schedule('tick', { every: '1s', kind, overlap: 'allow' })
    await mill.worker().handle(kind, done).start()
    return () => Promise.resolve()
  },
  async 'a stream'(mill, done) {
    const stream = defineStream('clicks', { data: input })
    void mill.consume(stream, { as: 'counter' }, async () => done())
    return (producer, number) => producer.publish(stream, number)
  },
  async 'a child'(mill, done) {
    const parent = defineJob('parent')
    await mill
      .worker()
      .handle(plain, () => undefined)
      .handle(parent, async (_input, run) => {
        await run.call(plain, 1, { name: 'child' })
        done()
      })
      .start()
    return (producer) => producer.enqueue(parent)
  },
  async 'an outbox key'(mill, done) {
    const outbox = defineOutbox('changes', { message: input, key, onDead: 'continue' })
    await mill.worker().deliver(outbox, done).start()
    return (producer, number) => producer.send(outbox, number)
  },
}

// The server plans the first five calls on each connection, and a statement may use two connections.
const JOBS = 15
const MAX_PLANS = 12
// They run in a consumer's transaction, which has no planner settings to make a kept plan safe.
const UNPREPARED = new Set(['bound_transaction', 'move_consumer'])

for (const [title, feature] of Object.entries(FEATURES)) {
  test(
    `no statement is planned for each lone job with ${title}`,
    slowUnless(title === 'no options'),
    async () => {
      await using t = await setup()
      const clock = createManualClock(NOON)
      const plans = createPlanCounter()
      const settings = openSettings({ schema: t.schema, logger: false }, false)
      const open = async (): Promise<Mill> =>
        connect(plans.watch(await createEngine(t.url)), { ...settings, isChecked: true }, clock)
      await using mill = await open()
      await using producer = await open()
      using statements = watchStatements(t.schema)
      let done = 0
      const add = await feature(mill, () => void (done += 1))
      for (let number = 1; number <= JOBS; number += 1) {
        await add(producer, number)
        clock.advance(1_000)
        await until(async () => {
          await statements.quiet(5)
          clock.advance(10)
          return done >= number
        })
      }
      const counts = [...(await plans.count())]
      expect(counts).not.toEqual([])
      expect(counts.filter(([name, count]) => count > MAX_PLANS && !UNPREPARED.has(name))).toEqual(
        [],
      )
    },
  )
}
