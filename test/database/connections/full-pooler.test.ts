import { performance } from 'node:perf_hooks'
import { Pool } from 'pg'
import type { PoolClient } from 'pg'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { defineJob, defineOutbox, defineStream, typed } from '../../../src/index.ts'
import type { TransactionProducer } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { pgBouncerVersion, startPgBouncer } from '../../support/pgbouncer.ts'
import { slowUnless } from '../../support/tags.ts'

const number = typed<number>()
const plain = defineJob('plain', { input: number, signals: { go: number } })
const keyed = defineJob('keyed', {
  input: number,
  dedup: () => 'k',
  merge: (existing, incoming) => ({ input: existing.input + incoming.input }),
})
const checked = defineJob('checked', { input: z.number().refine(async () => true) })
const outer = defineJob('outer', { lease: '1h', timeout: '1h', retry: { failures: 1 } })
const outbox = defineOutbox('outbox', { message: number, key: () => 'k', onDead: 'continue' })
const events = defineStream('events', { data: number })
const trigger = defineStream('trigger', { data: number })

// The type makes a new method fail to compile until it is listed.
const CALLS: Record<
  keyof TransactionProducer,
  (tx: TransactionProducer, id: string) => Promise<unknown>
> = {
  async enqueue(tx) {
    const results = await Promise.all([
      tx.enqueue(checked, 1),
      tx.enqueue(keyed, 1),
      tx.enqueue(keyed, 2),
    ])
    expect(results.map(({ outcome }) => outcome).toSorted()).toEqual([
      'inserted',
      'inserted',
      'merged',
    ])
  },
  enqueueMany: (tx) => tx.enqueueMany(plain, slowInputs()),
  send: (tx) => tx.send(outbox, 1),
  publish: (tx) => tx.publish(events, 1),
  publishMany: (tx) => tx.publishMany(events, [{ data: 1 }]),
  saveOffset: (tx) => tx.saveOffset(events, 'reader', 0),
  signal: (tx, id) => tx.signal(plain, id, 'go', 1),
  notify: (tx) => tx.notify('channel'),
  async jobs(tx) {
    const { id } = await tx.enqueue(plain, 1)
    await tx.enqueue(plain, 2, { dedup: { key: 'k', scope: 'pending' } })
    for (const which of [id, { kind: plain, dedupKey: 'k' }]) {
      expireCaches()
      await tx.jobs.cancel(which)
    }
  },
  schedule: (tx) =>
    Promise.all(
      [checked, plain].map((kind) => tx.schedule(kind.name, { every: '1d', kind, input: 1 })),
    ),
  schedules: (tx) => tx.schedules.remove('plain'),
}

async function* slowInputs() {
  yield 1
  expireCaches()
  yield 2
}

const realNow = performance.now.bind(performance)
let skippedMs = 0

/** The defaults are now too old, and the clock sees a suspension. */
function expireCaches() {
  skippedMs += 5_001
  vi.spyOn(performance, 'now').mockImplementation(() => realNow() + skippedMs)
}

afterEach(() => {
  vi.restoreAllMocks()
  skippedMs = 0
})

async function behindPooler() {
  const direct = await setup()
  const settings = { default_pool_size: '1' }
  const pooler = await startPgBouncer(direct.url, { mode: 'transaction', settings })
  const { mill, close } = await setup({
    schema: direct.schema,
    database: pooler.url,
    allow: ['isolation-lowered'],
  })
  const pool = new Pool({ connectionString: pooler.url }).on('error', () => undefined)
  await direct.mill.queues.set('default', { priority: 1 })
  const { id } = await direct.mill.enqueue(plain, 0)
  return {
    mill,
    direct: direct.mill,
    db: {
      async transaction<T>(fn: (tx: PoolClient) => Promise<T>): Promise<T> {
        const tx = await pool.connect()
        await tx.query('begin isolation level repeatable read')
        expireCaches()
        try {
          return await fn(tx)
        } finally {
          await tx.query('commit').finally(() => tx.release())
        }
      },
    },
    async callEach(tx: TransactionProducer) {
      for (const call of Object.values(CALLS)) {
        expireCaches()
        await call(tx, id)
      }
    },
    async written() {
      const { rows } = await direct.sql.query(
        `select kind || ' ' || priority as job from ready where kind in ('plain', 'keyed', 'checked')
         union all select 'schedule ' || priority from schedules order by 1`,
      )
      return rows.map(({ job }) => job)
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([close(), pool.end()])
      await pooler[Symbol.asyncDispose]()
      await direct.close()
    },
  }
}

const WRITTEN = ['checked 1', 'keyed 1', 'plain 1', 'plain 1', 'plain 1', 'schedule 1']

describe.skipIf(pgBouncerVersion() === undefined)(
  "with expired caches, no method waits for a pooler's only connection",
  () => {
    test('in mill.in(tx)', async () => {
      await using t = await behindPooler()
      await t.db.transaction((tx) => t.callEach(t.mill.in(tx)))
      expect(await t.written()).toEqual(WRITTEN)
    })

    for (const form of ['own', 'own named', 'library', 'library named'] as const) {
      test(`in run.transaction: ${form}`, slowUnless(form === 'own'), async () => {
        await using t = await behindPooler()
        const { id } = await t.direct.enqueue(outer)
        const inLibrary = (tx: PoolClient) => t.callEach(t.mill.in(tx))
        const worker = t.mill.worker().handle(outer, async (_input, run) => {
          expireCaches()
          if (form === 'own') await run.transaction(t.callEach)
          if (form === 'own named') await run.transaction('all', t.callEach)
          if (form === 'library') await run.transaction(t.db, inLibrary)
          if (form === 'library named') await run.transaction('all', t.db, inLibrary)
        })
        await worker.start()
        await expect.poll(() => t.direct.jobs.get(id)).toMatchObject({ state: 'completed' })
        expect(await t.written()).toEqual(WRITTEN)
      })
    }

    for (const form of ['own', 'library'] as const) {
      test(`in consume: ${form}`, slowUnless(form === 'own'), async () => {
        await using t = await behindPooler()
        await t.direct.publish(trigger, 1)
        const stop = new AbortController()
        const options = { as: 'reader', lease: '1h', signal: stop.signal } as const
        const batch = (tx: TransactionProducer) => t.callEach(tx).finally(() => stop.abort())
        await (form === 'own'
          ? t.mill.consume(trigger, options, (_events, tx) => batch(tx))
          : t.mill.consume(trigger, { ...options, transaction: t.db }, (_events, tx) =>
              batch(t.mill.in(tx)),
            ))
        expect(await t.written()).toEqual(WRITTEN)
      })
    }
  },
)
