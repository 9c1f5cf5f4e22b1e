import { setTimeout as pause } from 'node:timers/promises'
import { inBatches } from '../../peers/in-batches.mjs'
import { now, range, until } from '../load.mjs'
import { PLAIN } from './kinds.mjs'

const WARM_UP_MS = 700
const TIMEOUT_MS = 30_000

/**
 * One worker in front of a backlog, for `durationMs` or until the backlog is nearly empty. A job takes `jobMs`,
 * and each `slow.every`-th one `slow.ms`; or it inserts a row in a transaction.
 */
export async function drain(session, options, measured) {
  const { jobs, concurrency, cap, jobMs = 0, slow, isTransactional = false, durationMs } = options
  const kind = { ...PLAIN, cap }
  await session.prepare([kind], async (client) => {
    await session.observer.query('create table effects (number int not null)')
    const list = range(jobs, (number) => ({ number }))
    await inBatches(list, 2_000, (some) => client.enqueueMany(kind, some))
  })
  const slots = createSlotMeter()
  let done = 0
  async function onJob({ number }, transaction) {
    const ms = slow !== undefined && number % slow.every === 0 ? slow.ms : jobMs
    slots.add(1)
    if (isTransactional) await transaction((tx) => tx.query(INSERT, [number]))
    else if (ms > 0) await pause(ms)
    slots.add(-1)
    done += 1
  }
  const client = await session.connect()
  await client.work({ kinds: [kind], concurrency, hasBacklog: true }, onJob)
  if (!(await until(() => done > 0, TIMEOUT_MS))) throw new Error('no job was completed')
  await until(() => done > jobs * 0.25, WARM_UP_MS)
  return session.measure({ measured, count: () => done }, async () => {
    const [start, first, busyBefore] = [now(), done, slots.busyMs()]
    await until(() => done > jobs * 0.85, durationMs)
    const elapsedMs = now() - start
    const busy = ((slots.busyMs() - busyBefore) / elapsedMs / (cap ?? concurrency)) * 100
    return { rate: ((done - first) / elapsedMs) * 1_000, busy }
  })
}

const INSERT = 'insert into effects (number) values ($1)'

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
