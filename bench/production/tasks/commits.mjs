import { setTimeout as pause } from 'node:timers/promises'
import { Client } from 'pg'
import { inTransaction } from '../../peers/in-transaction.mjs'
import { now, range, until } from '../load.mjs'
import { seedKeys } from './key-outcomes.mjs'
import { PLAIN } from './kinds.mjs'

const INSERT = 'insert into orders (number) values ($1)'
const KEYED = { name: 'keyed', isKeyed: true }
// Of the outbox, and the number of jobs that receive signals.
const KEYS = 1_000
const TIMEOUT_MS = 60_000

/** Each returns what a transaction does after its insert. */
const WRITES = {
  nothing: () => () => {},
  job: (client) => (tx, number) => client.enqueueIn(tx, PLAIN, { number }),
  keyedJob(client, _library, { keyMode, keys = Infinity }) {
    const kind = { ...KEYED, keyMode }
    return (tx, number) =>
      client.enqueueIn(tx, kind, { key: `order-${Math.abs(number) % keys}`, number })
  },
  async signal({ mill }, { defineJob, typed }) {
    const kind = defineJob('order', { input: typed(), signals: { paid: typed() } })
    const jobs = await Promise.all(range(KEYS, (number) => mill.enqueue(kind, number)))
    return (tx, number) => mill.in(tx).signal(kind, jobs[number % KEYS].id, 'paid', { number })
  },
  event({ mill }, { defineStream, typed }) {
    const stream = defineStream('orders', { data: typed() })
    return (tx, number) => mill.in(tx).publish(stream, { number })
  },
  message({ mill }, { defineOutbox, typed }) {
    const outbox = defineOutbox('orders', {
      message: typed(),
      key: ({ key }) => key,
      onDead: 'continue',
    })
    return (tx, number) => mill.in(tx).send(outbox, { key: `order-${number % KEYS}` })
  },
}

/** Connections of an application that each insert a row, do one of `WRITES` and commit, in a loop. */
export async function commits(session, options, measured) {
  const { callers, hasWorker = false, keyMode, warmUpCalls = 0, warmUpMs, durationMs } = options
  const worker = hasWorker ? session.startRemote() : undefined
  await session.prepare([PLAIN, { ...KEYED, keyMode }], () =>
    session.observer.query('create table orders (number int primary key)'),
  )
  await worker?.request('work', { kinds: [PLAIN], concurrency: 10, hasBacklog: true })
  const client = await session.connect({ isProducer: true })
  const write = await WRITES[options.write](client, client.library, options)
  const connections = range(callers, () => new Client({ connectionString: session.url }))
  await Promise.all(connections.map((connection) => connection.connect()))
  const checkKeys =
    keyMode === undefined
      ? undefined
      : await seedKeys(session, options, { connection: connections[0], write })
  let [begun, committed, isOver] = [0, 0, false]
  const loops = connections.map(async (connection) => {
    while (!isOver) {
      const number = (begun += 1)
      await inTransaction(connection, async (tx) => {
        await tx.query(INSERT, [number])
        await write(tx, number)
      })
      committed += 1
    }
    await connection.end()
  })
  const countRuns = async () => (await worker?.request('started'))?.result
  await pause(warmUpMs)
  if (!(await until(() => committed >= callers * warmUpCalls, TIMEOUT_MS))) {
    throw new Error(`the warm-up timed out after ${committed} commits`)
  }
  const window = { measured, count: () => committed, producer: worker }
  const figures = await session.measure(window, async () => {
    const [runsBefore, start, first] = [await countRuns(), now(), committed]
    await pause(durationMs)
    const [runs, seconds, last] = [await countRuns(), (now() - start) / 1_000, committed]
    isOver = true
    await Promise.all(loops)
    return {
      rate: (last - first) / seconds,
      workerRate: hasWorker ? (runs - runsBefore) / seconds : null,
    }
  })
  await checkKeys?.(committed)
  return figures
}
