import { defineJob } from 'millrace'
import type { Handlers } from 'millrace'
import { expect } from 'vitest'
import { loadCode } from '../crashes/load.ts'
import type { Fakes, LoadedCode } from '../crashes/load.ts'
import type { Location } from '../crashes/sources.ts'
import { createProvider, OUTAGE_MS } from './provider.ts'
import type { Provider } from './provider.ts'
import { createSimulation } from './simulation.ts'
import type { Simulation } from './simulation.ts'

/** The orders, documents or addresses that the jobs are about. */
export const SUBJECTS: readonly string[] = Array.from(
  { length: 50 },
  (_, index) => `s${index + 10}`,
)

const REPEAT_MINUTES = [1, 20, 45, 70]
export const LAST_ROUND: number = REPEAT_MINUTES.length

const MAX_WAIT_MS = 10_000
const MAX_RUN_MS = 360_000
const MAX_DURATION_MS = 400 * 86_400_000
// While jobs are running or due, the clock moves in short steps, which grow while nothing starts.
const BUSY_STEP_MS = { min: 100, max: 5_000 }
// An idle worker skips ahead, so that retries share statements. A backoff can end late by this much.
const IDLE_STEP_MS = { down: 300_000, up: 1_800_000 }

const unrelated = defineJob('unrelated')

export interface Traffic {
  readonly handlers: readonly Handlers<string>[]
  /** Enqueues the job of a subject, when the outage begins. */
  start(subject: string): Promise<unknown>
  /** Sends a duplicate, update or signal. Rounds count from 1, and the last follows the outage. */
  repeat?(subject: string, round: number): Promise<unknown>
  /** The number of jobs that should end dead. Default: 0. */
  readonly dead?: number
  /** How long a hung request may hold its job. Default: six minutes. */
  readonly maxRunMs?: number
}

export interface Outage extends Pick<Simulation, 'mill' | 'clock' | 'sql' | 'track' | 'settle'> {
  readonly provider: Provider
  /** Runs a worker until all jobs have ended. Fails on a dead or hung job, a mistake or a delayed unrelated job. */
  play(traffic: Traffic): Promise<void>
}

/** An outage test of a recipe in the manual or the examples. */
export interface OutageScenario {
  readonly title: string
  readonly at: Location
  run(outage: Outage, load: (fakes?: Fakes) => LoadedCode): Promise<void>
}

export function runOutageScenario({ at, run }: OutageScenario): Promise<void> {
  return withOutage((outage) => run(outage, (fakes) => loadCode(at, fakes)))
}

export async function withOutage(run: (outage: Outage) => Promise<void>): Promise<void> {
  await using simulation = await createSimulation()
  const provider = createProvider(simulation.clock)
  await run({ ...simulation, provider, play: (traffic) => play(simulation, provider, traffic) })
}

async function play(simulation: Simulation, provider: Provider, traffic: Traffic): Promise<void> {
  const { mill, clock, sql, settle } = simulation
  const startedAt = clock.now()
  const rounds = traffic.repeat ? REPEAT_MINUTES.map((minute) => startedAt + minute * 60_000) : []
  let probe = { enqueuedAt: 0, isWaiting: false }
  let busyStep = BUSY_STEP_MS.min

  const worker = mill.worker().handle(unrelated, () => void (probe.isWaiting = false))
  for (const handlers of traffic.handlers) worker.use(handlers)
  await sendAll(simulation, (subject) => traffic.start(subject))
  await worker.start()

  for (let requests = 0; ; requests = provider.requests) {
    await settle()
    const now = clock.now()
    const elapsed = now - startedAt
    if (now >= (rounds[0] ?? Infinity)) {
      rounds.shift()
      const round = LAST_ROUND - rounds.length
      await sendAll(simulation, async (subject) => traffic.repeat?.(subject, round))
    }
    if (now - probe.enqueuedAt > MAX_WAIT_MS) {
      if (probe.isWaiting) throw new Error(`an unrelated job waited over ${MAX_WAIT_MS} ms`)
      probe = { enqueuedAt: now, isWaiting: true }
      await mill.enqueue(unrelated)
      await settle()
    }

    const { runningSince, dueAt } = await readBacklog(simulation)
    const isRunning = runningSince !== null
    if (!isRunning && dueAt === null && rounds.length === 0) break
    if (isRunning && now - runningSince > (traffic.maxRunMs ?? MAX_RUN_MS))
      throw new Error('no timeout ended a hung request')
    if (elapsed > MAX_DURATION_MS) throw new Error('some jobs never ended')
    const idleStep = Math.min(
      5_000 + 2 * elapsed,
      IDLE_STEP_MS[elapsed < OUTAGE_MS ? 'down' : 'up'],
    )
    const untilDue = (dueAt ?? Infinity) - now
    const isBusy = isRunning || untilDue <= 0
    const hasProgressed = runningSince === now || provider.requests > requests
    busyStep = isBusy && !hasProgressed ? busyStep * 5 : BUSY_STEP_MS.min
    // Jobs can also be due for a long time because their queue is on hold.
    const maxStep = isRunning || probe.isWaiting ? BUSY_STEP_MS.max : idleStep
    // A job that waits for a signal or another job has no due time.
    const step = isBusy
      ? Math.min(busyStep, maxStep)
      : Math.max(idleStep, Math.min(untilDue, elapsed * 10))
    clock.leap(Math.min(step, (rounds[0] ?? Infinity) - now))
  }

  const { rows } = await sql.query(`select kind from finished where state = 'dead'`)
  expect(rows.length, 'dead jobs').toBe(traffic.dead ?? 0)
  expect([...simulation.mistakes], 'warnings').toEqual([])
  expect(provider.requests, 'requests').toBeGreaterThan(0)
}

/** A call that meets a locked job backs off on the clock, so time passes until all have returned. */
async function sendAll({ clock, settle }: Simulation, send: Traffic['start']): Promise<void> {
  let isSent = false
  const sending = Promise.all(SUBJECTS.map(send))
  void Promise.allSettled([sending]).then(() => (isSent = true))
  for (await settle(); !isSent; await settle()) clock.leap(1)
  await sending
}

interface Backlog {
  /** When the newest of the running jobs started. */
  readonly runningSince: number | null
  readonly dueAt: number | null
}

async function readBacklog({ sql }: Simulation): Promise<Backlog> {
  const { rows } = await sql.query(
    `select (select extract(epoch from max(started_at)) * 1000 from leases)::float8 as "runningSince",
            (select extract(epoch from min(due_at)) * 1000 from ready)::float8 as "dueAt"`,
  )
  return rows[0]
}

/** Asserts that each subject occurs exactly once. */
export function assertOnceEach(values: readonly unknown[]): void {
  expect(values.map(String).toSorted()).toEqual(SUBJECTS)
}

export function assertAtLeastOnceEach(values: readonly unknown[]): void {
  assertOnceEach([...new Set(values)])
}
