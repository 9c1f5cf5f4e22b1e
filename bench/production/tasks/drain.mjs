import { setTimeout as pause } from 'node:timers/promises'
import { inBatches } from '../../peers/in-batches.mjs'
import { now, range, until } from '../load.mjs'
import { PLAIN } from './kinds.mjs'

const WARM_UP_MS = 700
const TIMEOUT_MS = 30_000

/**
 * One worker in front of a backlog, for `durationMs` or until the backlog is nearly empty. A job takes `jobMs`,
 * and each `slow.every`-th one `slow.ms`. Before that it does one of `EFFECTS`.
 */
export async function drain(session, options, measured) {
  const { jobs, concurrency, cap, jobMs = 0, slow, effect, durationMs } = options
  const { connections, warmUpMs = WARM_UP_MS } = options
  const kind = { ...PLAIN, cap }
  await session.prepare([kind], async (client) => {
    await session.observer.query('create table effects (number int not null)')
    const list = range(jobs, (number) => ({ number }))
    await inBatches(list, 2_000, (some) => client.enqueueMany(kind, some))
    await session.observer.query('analyze')
  })
  const client = await session.connect({ connections })
  const slots = createSlotMeter()
  let done = 0
  async function onJob({ number }, transaction, run) {
    const ms = slow !== undefined && number % slow.every === 0 ? slow.ms : jobMs
    slots.add(1)
    if (effect !== undefined) await EFFECTS[effect]({ number, transaction, run, client })
    if (ms > 0) await pause(ms)
    slots.add(-1)
    done += 1
  }
  await client.work({ ...options, kinds: [kind], hasBacklog: true }, onJob)
  if (!(await until(() => done > 0, TIMEOUT_MS))) throw new Error('no job was completed')
  await until(() => done > jobs * 0.25, warmUpMs)
  return session.measure({ measured, count: () => done }, async () => {
    const [start, first, busyBefore] = [now(), done, slots.busyMs()]
    await until(() => done > jobs * 0.85, durationMs)
    const elapsedMs = now() - start
    const busy = ((slots.busyMs() - busyBefore) / elapsedMs / (cap ?? concurrency)) * 100
    return { rate: ((done - first) / elapsedMs) * 1_000, busy }
  })
}

const INSERT = 'insert into effects (number) values ($1)'
// No worker handles it, so that the rate counts only transactions.
const FOLLOW_UP = { name: 'follow-up', queue: 'follow-ups' }

const EFFECTS = {
  log: ({ number, run }) => run.log(`charging invoice ${number}`),
  insert: ({ number, transaction }) => transaction((tx) => tx.query(INSERT, [number])),
  followUp: ({ number, transaction, client }) =>
    transaction(async (tx) => {
      await tx.query(INSERT, [number])
      await tx.enqueue(client.define(FOLLOW_UP), { number })
    }),
}

/** Sums the time that handlers run, those that have not returned yet included. */
function createSlotMeter() {
  let [running, total, since] = [0, 0, now()]
  function add(change) {
    const at = now()
    total += running * (at - since)
    since = at
    running += change
    return total
  }
  return { add, busyMs: () => add(0) }
}
