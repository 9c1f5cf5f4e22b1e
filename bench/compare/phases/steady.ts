import { Client } from 'pg'
import type { TestServer } from '../../../test/support/postgres-server.ts'
import { startChild } from '../child-process.ts'
import type { Contender } from '../contenders.ts'
import { withStore, rateOf, watch } from '../measure.ts'
import type { Store } from '../stores.ts'
import type { Figures } from '../samples.ts'

/**
 * A producer and a worker, a process each, at a fixed rate for minutes. `early` and `late` are the
 * median waits of the first and the last fifth. They show whether waits grow with time.
 */
export function measureSteady(
  server: TestServer,
  contender: Contender,
  load: { readonly rate: number; readonly durationMs: number; readonly isHeld: boolean },
): Promise<Figures> {
  return withStore(contender, server, async (store) => {
    // The tables exist before the snapshot is taken and anything is measured.
    await startChild({ contender, url: store.url, task: 'bulk', options: { count: 2 } }).result
    const held = load.isHeld ? await holdSnapshot(store.url) : undefined
    try {
      return await underLoad(store, contender, load)
    } finally {
      await held?.end()
    }
  })
}

async function underLoad(
  store: Store,
  contender: Contender,
  { rate, durationMs }: { readonly rate: number; readonly durationMs: number },
): Promise<Figures> {
  const about = { contender, url: store.url, options: { rate, durationMs } }
  const watched = watch(store)
  const consumer = startChild({ ...about, task: 'consume' }, watched.atMark)
  const producer = startChild({ ...about, task: 'produce' })
  await Promise.race([consumer.started, consumer.result])
  producer.send({ type: 'start' })
  const produced = await Promise.race([producer.result, consumer.result])
  consumer.send({ type: 'produced', produced: (produced['jobs'] ?? 0) + EARLIER_JOBS })
  const consumed = await consumer.result
  return {
    rate: rateOf(produced['jobs'] ?? 0, produced['elapsedMs']),
    p50: consumed['p50'] ?? null,
    p99: consumed['p99'] ?? null,
    early: consumed['early'] ?? null,
    late: consumed['late'] ?? null,
    backlog: consumed['backlog'] ?? null,
    missing: consumed['missing'] ?? null,
    ...watched.cost(consumed),
    dead: await store.deadRows(),
  }
}

// The jobs that created the tables.
const EARLIER_JOBS = 2

/** A transaction with an id and a snapshot. While it is open no dead row can be cleaned up. */
async function holdSnapshot(url: string): Promise<Client> {
  const holder = new Client({ connectionString: url })
  holder.on('error', () => {})
  await holder.connect()
  await holder.query('begin isolation level repeatable read')
  await holder.query('select pg_current_xact_id()')
  return holder
}
