import { setTimeout as pause } from 'node:timers/promises'
import { defineOutbox, defineStream, GiveUp, typed } from '../../../index.ts'
import type { Mill, Run, Worker } from '../../../index.ts'
import type { Random } from './random.ts'
import { fulfilmentHandlers, placeOrders } from './fulfilment.ts'
import {
  EXPIRE_CART,
  LARGE_SELLER,
  LISTINGS,
  PRICE_LIST,
  SMALL_SELLERS,
  simulateError,
  REPORT,
  runTime,
  WORKLOADS,
  LISTINGS_BACKLOG,
  REPORTS_BACKLOG,
} from './workloads.ts'
import type { Workload } from './workloads.ts'

type Shipped = { readonly order: number; readonly status: string }

const WEBHOOKS = defineOutbox('webhooks', {
  message: typed<Shipped>(),
  key: ({ order }) => `order ${order}`,
  queue: 'partners',
  onDead: 'halt',
})

const ORDERS = defineStream('orders', { data: typed<Shipped>() })

/** Starts what the shop does: workers, customers, workflows, schedules, a stream, an outbox and locks. */
export async function startShop(mill: Mill, random: Random): Promise<AsyncDisposable> {
  const stop = new AbortController()
  const workers = [createWorker(mill, random), createWorker(mill, random)]
  workers[0]?.deliver(WEBHOOKS, ({ order }) => {
    if (order % 1_000 === 0) throw new GiveUp('the receiver responded with 410: gone')
  })
  for (const worker of workers) await worker.start()
  await prepare(mill, random)
  await placeOrders(mill)
  const running = [simulateCustomers(mill, random, stop.signal), runProjection(mill, stop.signal)]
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

function createWorker(mill: Mill, random: Random): Worker {
  const worker = mill.worker({ concurrency: 8 })
  for (const workload of WORKLOADS) {
    worker.handle(workload.kind, (_input, run) => simulate(workload, random, run))
  }
  worker.handle(PRICE_LIST, (_input, run) => importPrices(random, run))
  worker.use(fulfilmentHandlers(random))
  return worker
}

async function simulate(workload: Workload, random: Random, run: Run): Promise<void> {
  run.log(`starting ${run.kind}`)
  await pause(runTime(workload, random), undefined, { signal: run.signal })
  const error = simulateError(workload, 0, random)
  if (error !== undefined) throw error
}

const PRICE_PAGES = 120

async function importPrices(random: Random, run: Run): Promise<void> {
  run.log('reading https://supplier.example/prices.csv?token=8c1f27e0')
  for (let page = 1; page <= PRICE_PAGES; page += 1) {
    await pause(2_000, undefined, { signal: run.signal })
    run.log(`page ${page}: ${random.integer(0, 40)} prices changed`)
    run.progress(page, PRICE_PAGES, `importing page ${page}`)
  }
}

/** Creates the initial state: delayed jobs, jobs without a worker, a halted key, a paused queue. */
async function prepare(mill: Mill, random: Random): Promise<void> {
  await Promise.all(
    WORKLOADS.slice(0, 5).flatMap(({ kind, input }) =>
      Array.from({ length: 12 }, () =>
        mill.enqueue(kind, input(random), { delay: `${random.integer(5, 300)}m` }),
      ),
    ),
  )
  await mill.enqueueMany(
    REPORT,
    Array.from({ length: REPORTS_BACKLOG.jobs }, (_, month) => ({ month, format: 'pdf' })),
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
  await mill.schedule('sweep-carts', {
    every: '1m',
    kind: EXPIRE_CART,
    input: { cart: 0 },
    overlap: 'skip',
  })
  await mill.enqueue(PRICE_LIST, { supplier: 'northwind' })
  await mill.queues.pause('imports')
}

/** Creates a backlog behind a limit. */
export async function uploadListings(mill: Mill): Promise<void> {
  const { kind, queue } = LISTINGS
  const why = 'the catalogue must be online by tonight'
  await mill.queues.limit(queue, { concurrency: 3 }, { group: LARGE_SELLER, by: 'grace', why })
  await mill.enqueueMany(
    kind,
    Array.from({ length: LISTINGS_BACKLOG.jobs }, (_, listing) => ({
      seller: LARGE_SELLER,
      listing,
    })),
  )
  // The dashboard lists a group only while it has unfinished jobs.
  for (const seller of SMALL_SELLERS)
    await mill.enqueue(kind, { seller, listing: 0 }, { delay: '12h' })
}

/** Orders arrive, and each one leads to jobs, a message and an event. */
async function simulateCustomers(mill: Mill, random: Random, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    for (const { kind, perMinute, input } of WORKLOADS) {
      if (random.next() < perMinute / 60) await mill.enqueue(kind, input(random))
    }
    if (random.next() < 0.3) {
      const change = {
        order: random.integer(42_001, 42_999),
        status: random.pick(['paid', 'shipped']),
      }
      await mill.send(WEBHOOKS, change)
      await mill.publish(ORDERS, change)
    }
    await pause(1_000, undefined, { signal }).catch(() => undefined)
  }
}

async function runProjection(mill: Mill, signal: AbortSignal): Promise<void> {
  for await (const _event of mill.subscribe(ORDERS, { as: 'search', signal })) {
    await pause(50, undefined, { signal }).catch(() => undefined)
  }
}
