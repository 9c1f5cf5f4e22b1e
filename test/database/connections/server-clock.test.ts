import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { createEngine } from '../../../src/database/connect.ts'
import type { Engine } from '../../../src/database/database.ts'
import { defineJob } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { openSettings } from '../../../src/open-options.ts'
import { gate } from '../../support/gate.ts'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const HOURS = 2 * 3_600_000
const MINUTE = 60_000
const plain = defineJob('plain', { lease: '2s' })

const long = defineJob('long', { lease: '30s' })

/** The server's clock is off by this. Everything else is real. */
interface Server {
  offsetMs: number
  /** How long its response about the clock takes. */
  responseDelayMs?: number
  /** Called once, before the next job is written. */
  beforeEnqueue?: (() => Promise<void>) | undefined
}

function engineOf(engine: Engine, server: Server): Engine {
  return {
    driver: engine.driver,
    isSingleConnection: engine.isSingleConnection,
    listen: (channel, handlers) => engine.listen(channel, handlers),
    close: () => engine.close(),
    [Symbol.asyncDispose]: () => engine.close(),
    async connect(options) {
      const session = await engine.connect(options)
      const query = session.query.bind(session)
      session.query = async (statement) => {
        if (statement.name.startsWith('enqueue')) {
          const before = server.beforeEnqueue
          server.beforeEnqueue = undefined
          await before?.()
        }
        const rows = await query(statement)
        if (statement.name !== 'sample_clock') return rows
        await pause(server.responseDelayMs ?? 0)
        return rows.map((row) => ({
          database_time: Number(row['database_time']) + server.offsetMs,
        }))
      }
      return session
    },
  }
}

async function openOn(t: Setup, server: Server): Promise<Mill> {
  const settings = openSettings({ schema: t.schema, logger: false }, false)
  return connect(engineOf(await createEngine(t.url), server), settings)
}

/** Changes the time that the server reports, and cuts all connections, so that each client samples it again. */
async function setServerOffset(t: Setup, server: Server, offsetMs: number): Promise<void> {
  server.offsetMs = offsetMs
  await t.sql.query(
    `select pg_terminate_backend(pid) from pg_stat_activity
     where datname = current_database() and pid <> pg_backend_pid() and application_name like 'millrace%'`,
  )
}

test(
  'after the server clock was two hours ahead for a while no job, lease or lock is stuck',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const server = { offsetMs: 0 }
    await using mill = await openOn(t, server)
    const worker = mill.worker().handle(plain, () => undefined)
    await worker.start()
    for (const offsetMs of [HOURS, 0]) {
      await setServerOffset(t, server, offsetMs)
      const { id } = await mill.enqueue(plain)
      await until(async () => (await mill.jobs.get(id))?.state === 'completed')
      const lock = await mill.lock(`at ${offsetMs}`, { ttl: '30s' })
      await lock.release()
    }
    const { rows } = await t.sql.query(
      `select 1 from jobs where created_at > clock_timestamp() + interval '1 minute'
     union all select 1 from locks where expires_at > clock_timestamp() + interval '1 minute'`,
    )
    expect(rows).toEqual([])
  },
)

test(
  'a client opened while the server clock is ahead starts no job early, takes no live lease, and follows when the clock is corrected',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const later = await t.mill.enqueue(plain, undefined, { delay: '1h' })
    using held = gate()
    const holder = t.mill.worker().handle(long, () => held.enter('holder'))
    await holder.start()
    const running = await t.mill.enqueue(long)
    await until(async () => (await t.mill.jobs.get(running.id))?.state === 'running')
    const server = { offsetMs: HOURS }
    await using mill = await openOn(t, server)
    const started: string[] = []
    await mill
      .worker()
      .handle(plain, (_input, run) => void started.push(run.id))
      .handle(long, (_input, run) => void started.push(run.id))
      .start()
    const now = await t.mill.enqueue(plain)
    await until(() => started.includes(now.id))
    await setServerOffset(t, server, 0)
    const after = await mill.enqueue(plain)
    await until(() => started.includes(after.id))
    const job = await mill.jobs.get(after.id)
    expect(Math.abs((job?.createdAt.getTime() ?? 0) - Date.now())).toBeLessThan(MINUTE)
    expect(started).not.toContain(later.id)
    expect(started).not.toContain(running.id)
    expect(await t.mill.jobs.get(running.id)).toMatchObject({ state: 'running', run: 1 })
  },
)

test('a job is due at once if its connection is lost just when a clock that was hours ahead is corrected', async () => {
  await using t = await setup()
  const server: Server = { offsetMs: HOURS }
  await using mill = await openOn(t, server)
  await mill.queues.list()
  server.beforeEnqueue = () => setServerOffset(t, server, 0)
  const { id, outcome } = await mill.enqueue(plain)
  expect(outcome).toBe('inserted')
  const job = await mill.jobs.get(id)
  expect(Math.abs((job?.createdAt.getTime() ?? 0) - Date.now())).toBeLessThan(MINUTE)
  const [handle] = await mill.claim({ kinds: [plain] })
  expect(handle?.id).toBe(id)
})

test(
  'a claim finds the job that its client has just enqueued, even if clock samples take 300 ms',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using mill = await openOn(t, { offsetMs: 0, responseDelayMs: 300 })
    for (let count = 0; count < 3; count += 1) {
      const { id } = await mill.enqueue(plain)
      const [handle] = await mill.claim({ kinds: [plain] })
      expect(handle?.id).toBe(id)
      await handle?.complete()
    }
  },
)
