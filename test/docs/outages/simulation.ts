import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Mill } from 'millrace'
import type { Client } from 'pg'
import { onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/client.ts'
import { resetLastId } from '../../../src/core/id.ts'
import { isMistakeCode } from '../../../src/core/mistakes.ts'
import * as time from '../../../src/core/time/clock.ts'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { ManualClock } from '../../../src/core/time/manual-clock.ts'
import { createEngine } from '../../../src/database/connect.ts'
import { openSettings } from '../../../src/open-options.ts'
import { SKIP_DELAY_MS } from '../../../src/worker/steps/outcome-queue.ts'
import { databaseOfFile, takeSchema } from '../../support/file-database.ts'
import { keepClient, keptClient, poolOfKept } from '../../support/kept-clients.ts'
import { NOON } from '../../support/mill.ts'

// The worker passes work between its parts in successive turns of the event loop.
const QUIET_TURNS = 20

/** An ordinary client whose clock moves only between statements, so a slow machine adds no delay. */
export interface Simulation extends AsyncDisposable {
  readonly mill: Mill
  readonly clock: ManualClock
  /** A separate session, whose `search_path` is the client's schema. */
  readonly sql: Client
  /** The codes of the mistakes that the client has warned about. */
  readonly mistakes: ReadonlySet<string>
  /** Stops the clock during I/O that does not pass through the client. */
  track<Result>(work: Promise<Result>): Promise<Result>
  /** Resolves when nothing more can happen until the clock moves. */
  settle(): Promise<void>
}

export async function createSimulation(): Promise<Simulation> {
  const pending = new Set<Promise<unknown>>()
  function track<Result>(work: Promise<Result>): Promise<Result> {
    const remove = () => pending.delete(work)
    pending.add(work)
    work.then(remove, remove)
    return work
  }
  async function settle(): Promise<void> {
    for (let quiet = 0; quiet < QUIET_TURNS; quiet = pending.size > 0 ? 0 : quiet + 1) {
      await Promise.allSettled(pending)
      await nextTurn()
    }
  }

  trackRealTimers(track)

  const config = { connectionString: await databaseOfFile() }
  const engine = await createEngine(poolOfKept(config.connectionString))
  const openSession = engine.connect.bind(engine)
  engine.connect = async (options) => {
    const session = await track(openSession(options))
    for (const name of ['query', 'execute', 'transaction', 'close'] as const) {
      const method = session[name]
      Reflect.set(session, name, (...args: unknown[]) =>
        track(Reflect.apply(method, session, args)),
      )
    }
    return session
  }

  const mistakes = new Set<string>()
  function warn(facts: unknown): void {
    const code: unknown = Object(facts).code
    if (isMistakeCode(code)) mistakes.add(code)
  }
  const logger = { debug() {}, info() {}, warn, error: warn }
  const schema = await takeSchema()
  const clock = createManualClock(NOON)
  // Notifications would arrive in real time.
  const options = { schema: schema.name, migrate: 'auto', wake: 'poll', logger } as const
  const mill = await connect(engine, openSettings(options, false), clock)
  const sql = await keptClient(config)
  await sql.query(`set search_path to ${schema.name}`)

  async function close(): Promise<void> {
    let isClosed = false
    const closing = mill.close().finally(() => (isClosed = true))
    // After a failed assertion, runs may remain until the grace period ends.
    for (await settle(); !isClosed; await settle()) clock.leap(1_000)
    await closing
    await keepClient(sql, config)
    schema.release()
    resetLastId()
  }
  return { mill, clock, sql, mistakes, track, settle, [Symbol.asyncDispose]: close }
}

/** Suspensions, replays and output wait briefly in real time. The clock must not run ahead meanwhile. */
function trackRealTimers(track: Simulation['track']): void {
  const { afterRealTime } = time
  const spy = vi.spyOn(time, 'afterRealTime').mockImplementation((ms, callback) => {
    if (ms > SKIP_DELAY_MS) return afterRealTime(ms, callback)
    let end: () => void
    void track(new Promise<void>((resolve) => (end = resolve)))
    const cancel = afterRealTime(ms, () => {
      end()
      callback()
    })
    return () => {
      end()
      cancel()
    }
  })
  onTestFinished(() => spy.mockRestore())
}
