import { defineJob, defineOutbox, typed } from '../../../../src/index.ts'
import { gate } from '../../../support/gate.ts'
import { until as poll } from '../../../support/until.ts'
import type { Scenarios } from './scenario.ts'

const input = typed<number>()
const key = (number: number): string => `key ${number}`

const plain = defineJob('plain', { input })
const keyed = defineJob('keyed', { input, dedup: key })
const merged = defineJob('merged', {
  input,
  dedup: key,
  merge: (existing, incoming) => ({ input: existing.input + incoming.input }),
})
const independent = defineJob('independent', { input, dedup: key, merge: 'independent' })
const inTurn = defineJob('in turn', { input, dedup: key, merge: () => 'independent' })
const rerun = defineJob('rerun', { input, dedup: { key, scope: 'live', rerun: true } })
const kept = defineJob('kept', {
  input,
  carry: { page: 0 },
  dedup: { key, scope: 'live', rerun: true },
  merge: 'keep',
})
const throttled = defineJob('throttled', { input, dedup: { key, throttle: '1m' } })
const recorded = defineJob('recorded', {
  input,
  dedup: { key, scope: 'record' },
  keep: { completed: '7d' },
})
const debounced = defineJob('debounced', { input, dedup: { key, debounce: '1s' } })
const message = defineOutbox('message', { message: input, key, onDead: 'continue' })

const CUSTOM_ID = '01JXSNQ2G0ABCDEFGHJKMNPQRS'
const BATCH = Array.from({ length: 20 }, (_each, index) => index)
const BLOCKED =
  'select from pg_locks where not granted and pg_backend_pid() = any (pg_blocking_pids(pid))'

export const ENQUEUE_SCENARIOS: Scenarios = {
  async 'plain enqueues'({ mill }) {
    await mill.enqueue(plain, 1)
    await mill.enqueue(plain, 1, { id: CUSTOM_ID })
    await mill.enqueue(plain, 1, { id: CUSTOM_ID })
    await mill.enqueueMany(plain, BATCH)
    await mill.enqueueMany(plain, BATCH, (number) => ({ delay: `${number}s` }))
  },

  async 'single keyed enqueues'({ mill, advance }) {
    await mill.enqueue(keyed, 1, { expires: '1s' })
    await advance(2_000)
    for (const kind of [keyed, merged, independent, inTurn, throttled, recorded, debounced]) {
      await mill.enqueue(kind, 1)
      await mill.enqueue(kind, 1)
    }
  },

  async 'batches of keyed enqueues'({ mill }) {
    await mill.enqueueMany(keyed, BATCH)
    await mill.enqueueMany(keyed, BATCH)
    await mill.enqueueMany(recorded, BATCH)
    await Promise.all([1, 2, 2, 3, 3, 3].map((number) => mill.enqueue(merged, number)))
  },

  async 'enqueues in a transaction of the application'({ mill, recorder, application }) {
    await application.query('begin')
    const producer = mill.in(recorder.borrow(application))
    for (const kind of [plain, keyed, keyed, rerun, throttled]) await producer.enqueue(kind, 1)
    await producer.enqueueMany(keyed, BATCH)
    await producer.send(message, 1)
    await application.query('commit')
  },

  async 'enqueues whose response is lost'({ mill, recorder, settled }) {
    recorder.loseResponse(/insert into millrace\.jobs/)
    await settled(mill.enqueue(plain, 1))
    await mill.enqueueMany(keyed, BATCH)
    recorder.loseResponse('commit')
    await settled(mill.enqueueMany(keyed, BATCH))
  },

  async reruns({ mill, until, advance, drained }) {
    using running = gate()
    await mill.enqueue(rerun, 1)
    await mill
      .worker()
      .handle(rerun, () => running.enter('rerun'))
      .start()
    await until(() => running.now === 1)
    await mill.enqueue(rerun, 1)
    await advance(1_000)
    running.open()
    await drained()
  },

  async 'a rerun behind a saved carry'({ mill }) {
    await mill.enqueue(kept, 1)
    for (const handle of await mill.claim({ kinds: [kept] })) {
      handle.carry.page = 1
      await handle.retry()
    }
    await mill.enqueue(kept, 1)
  },

  async 'an overtaken job'({ mill }) {
    const claim = () => mill.claim({ kinds: [keyed], limit: 1 })
    await mill.enqueue(keyed, 1)
    const [older] = await claim()
    await mill.enqueue(keyed, 1)
    await claim()
    await older?.release()
    await claim()
  },

  async outboxes({ mill, drained, advance }) {
    for (const number of [1, 1, 2]) await mill.send(message, number)
    await mill.enqueue(defineJob('message', { input }), 1)
    // Only a message that has waited hands over to the next one.
    await advance(1_000)
    await mill
      .worker()
      .deliver(message, () => {})
      .start()
    await drained()
    await advance(60_000)
  },

  async schedules({ mill, advance, application }) {
    await mill.schedule('plain', { kind: plain, input: 1, every: '10s', overlap: 'skip' })
    await mill.schedule('keyed', { kind: keyed, input: 1, every: '10s' })
    await mill.schedule('merged', { kind: merged, input: 1, every: '10s' })
    await mill
      .worker({ queues: ['mail'] })
      .handle(merged, () => {})
      .start()
    await advance(10_000)
    await advance(10_000)

    // A manual call waits for a schedule that another session has locked.
    await application.query('begin; select from millrace.schedules for update')
    const fired = mill.schedules.runNow('plain')
    await poll(async () => (await application.query(BLOCKED)).rowCount)
    await application.query('commit')
    await fired
  },
}
