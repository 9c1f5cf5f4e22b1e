import { setTimeout as pause } from 'node:timers/promises'
import { defineOutbox, defineStream, GiveUp, typed } from '../../../index.ts'
import type { Mill, OutboxDefinition, Run, StreamDefinition, Worker } from '../../../index.ts'
import type { Dice } from './dice.ts'
import { fulfilmentHandlers, placeOrders } from './fulfilment.ts'
import { EXPIRE_CART, faultOf, REPORT, runTime, WORK } from './work.ts'
import type { Work } from './work.ts'

type Shipped = { readonly order: number; readonly status: string }

const WEBHOOKS: OutboxDefinition<{ name: 'webhooks'; input: Shipped; message: Shipped }> =
  defineOutbox('webhooks', {
    message: typed<Shipped>(),
    key: ({ order }) => `order ${order}`,
    queue: 'partners',
    onDead: 'halt',
  })

const ORDERS: StreamDefinition<{ name: 'orders'; input: Shipped; data: Shipped }> = defineStream(
  'orders',
  { data: typed<Shipped>() },
)

/** Starts what the shop does: workers, customers, workflows, schedules, a stream, an outbox and locks. */
export async function startShop(mill: Mill, dice: Dice): Promise<AsyncDisposable> {
  const stop = new AbortController()
  const workers = [workerOf(mill, dice), workerOf(mill, dice)]
  workers[0]?.deliver(WEBHOOKS, ({ order }) => {
    if (order % 1_000 === 0) throw new GiveUp('the receiver responded with 410: gone')
  })
  for (const worker of workers) await worker.start()
  await prepare(mill, dice)
  await placeOrders(mill)
  const running = [customers(mill, dice, stop.signal), projection(mill, stop.signal)]
  const lock = await mill.tryLock('nightly-export', { ttl: '10m' })
  return {
    async [Symbol.asyncDispose]() {
      stop.abort()
      await Promise.allSettled(running)
      await lock?.release()
      await Promise.all(workers.map((worker) => worker.stop({ grace: 0 })))
    },
  }
}

function workerOf(mill: Mill, dice: Dice): Worker {
  const worker = mill.worker({ concurrency: 8 })
  for (const work of WORK) {
    worker.handle(work.kind, (_input, run) => simulate(work, dice, run))
  }
  worker.use(fulfilmentHandlers(dice))
  return worker
}

async function simulate(work: Work, dice: Dice, { signal }: Run): Promise<void> {
  await pause(runTime(work, dice), undefined, { signal })
  const fault = faultOf(work, 0, dice)
  if (fault !== undefined) throw fault
}

/** Creates the initial state: delayed jobs, jobs without a worker, a halted key, a paused queue. */
async function prepare(mill: Mill, dice: Dice): Promise<void> {
  await Promise.all(
    WORK.slice(0, 5).flatMap(({ kind, input }) =>
      Array.from({ length: 12 }, () =>
        mill.enqueue(kind, input(dice), { delay: `${dice.whole(5, 300)}m` }),
      ),
    ),
  )
  await mill.enqueueMany(
    REPORT,
    Array.from({ length: 140 }, (_, month) => ({ month, format: 'pdf' })),
  )
  for (const status of ['paid', 'packed', 'shipped', 'delivered']) {
    await mill.send(WEBHOOKS, { order: 41_000, status })
  }
  await mill.schedule('nightly-report', {
    cron: '30 2 * * *',
    timezone: 'Europe/Berlin',
    kind: REPORT,
    input: { month: 0, format: 'csv' },
  })
  await mill.schedule('sweep-carts', { every: '1m', kind: EXPIRE_CART, input: { cart: 0 } })
  await mill.queues.pause('imports')
}

/** Orders arrive, and each one leads to jobs, a message and an event. */
async function customers(mill: Mill, dice: Dice, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    for (const { kind, perMinute, input } of WORK) {
      if (dice.next() < perMinute / 60) await mill.enqueue(kind, input(dice))
    }
    if (dice.next() < 0.3) {
      const change = { order: dice.whole(42_001, 42_999), status: dice.pick(['paid', 'shipped']) }
      await mill.send(WEBHOOKS, change)
      await mill.publish(ORDERS, change)
    }
    await pause(1_000, undefined, { signal }).catch(() => undefined)
  }
}

async function projection(mill: Mill, signal: AbortSignal): Promise<void> {
  for await (const _event of mill.subscribe(ORDERS, { as: 'search', signal })) {
    await pause(50, undefined, { signal }).catch(() => undefined)
  }
}
