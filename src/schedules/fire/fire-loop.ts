import { messageOf } from '../../core/error-message.ts'
import { toArrayLiteral } from '../../core/array-literal.ts'
import { createBackgroundLoop } from '../../core/async/background-loop.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { bisectBatch } from '../../database/connections/bisect-batch.ts'
import type { Notifier } from '../../database/notifier/notifier.ts'
import { certainNow, dueFire, firePlain } from './fire.ts'
import type { BatchFireContext } from './fire.ts'
import type { FireRow } from './fire-statements.ts'
import { createKeyedFires } from './keyed-fires.ts'
import { createSkippedTimes } from './skipped-times.ts'
import { createReadSoonest } from '../locked-schedules.ts'
import type { ScheduleRow } from '../statements.ts'

/**
 * Fires the schedules that are due. Every worker does this; none leads.
 *
 * The loop sleeps until the next schedule is due. It wakes up earlier when a notification says that
 * a schedule has changed, and from time to time, because notifications may get lost.
 */
export interface FireLoop {
  run(): Promise<void>
  /** Takes the result of another statement, which saves a poll. */
  readonly onPolled: (fire: PolledFire) => void
  /**
   * Ends the loop, so that frequent schedules cannot keep a worker busy forever. The returned function fires the schedules that
   * were due at this call, and returns the name of one that it could not fire.
   */
  fireRemaining(): () => Promise<string | undefined>
  stop(): void
}

export interface PolledFire {
  /** When the next schedule is due. Null: there is none. */
  readonly fireAt: number | null
  /** By `Clock.elapsed`. */
  readonly validUntil: number
}

export interface FireLoopOptions extends BatchFireContext {
  readonly lane: Lane
  readonly notifier: Pick<Notifier, 'subscribe' | 'isListening'>
  readonly onFailure: (error: unknown) => void
}

const MAX_SCHEDULES = 100
// How many jobs one statement enqueues at most.
const MAX_JOBS = 1_000
const LISTENING_POLL_INTERVAL_MS = 30_000
// While there is no schedule, the worker waits for the notification of the first one.
const IDLE_POLL_INTERVAL_MS = 120_000
const POLL_INTERVAL_MS = 1_000
// Another worker has the schedule locked because it is firing it. A moment later it has done so, or
// has died.
const LOCKED_RETRY_DELAY_MS = 50

export function createFireLoop(options: FireLoopOptions): FireLoop {
  const { executor, lane, notifier, kinds, onFailure } = options
  const { clock } = executor
  const skipped = createSkippedTimes(clock, options.warnOnce)
  const context = { ...options, onSkipped: skipped.add }
  const loop = createBackgroundLoop(clock, async () => {
    const idleMs = untilPolledFire()
    if (idleMs === 0) return fireDue().catch(pauseAfterFailure)
    skipped.report(keyed.isRunning() ? 'busy' : 'idle')
    return idleMs
  })
  const names = toArrayLiteral([...kinds.keys()])
  const readSoonest = createReadSoonest(lane, () => certainNow(executor))
  const keyedOptions = {
    ...context,
    onDone: loop.wake,
    onFailure: reportFailure,
    pauseMs: { held: LOCKED_RETRY_DELAY_MS, failed: POLL_INTERVAL_MS },
  }
  let keyed = createKeyedFires(keyedOptions)
  let running = Promise.resolve()
  let isStopped = false
  let polled: PolledFire | undefined

  async function run(): Promise<void> {
    const unsubscribe = notifier.subscribe(({ type }) => {
      if (type !== 'schedules' && type !== 'resync') return
      polled = undefined
      loop.wake()
    })
    skipped.start()
    await loop.run()
    unsubscribe()
    await keyed.idle()
    skipped.report('ended')
  }

  /** Repeats as long as that changes which schedules are due. */
  async function fireDueBy(cutoff: number): Promise<string | undefined> {
    await running
    let before = ''
    while (!isStopped) {
      const due = (await soonest()).filter((row) => isDue(row, cutoff))
      const state = JSON.stringify(due.map((row) => [row.schedule, row.next_fire_at]))
      if (due.length === 0 || state === before || isStopped) return due[0]?.schedule
      before = state
      const now = Math.max(cutoff, certainNow(executor))
      // A new one does not pause after a failure.
      keyed = createKeyedFires(keyedOptions)
      keyed.start(due.filter(hasKey), now)
      const plain = due.filter((row) => !hasKey(row))
      await fire(plain, now)
      await keyed.idle()
    }
    return undefined
  }

  /** For how long nothing is due according to the last poll. */
  function untilPolledFire(): number {
    if (polled === undefined) return 0
    const untilFire = (polled.fireAt ?? Number.POSITIVE_INFINITY) - certainNow(executor)
    return Math.max(0, Math.min(untilFire, polled.validUntil - clock.elapsed()))
  }

  /** Fires what is due, and returns how long to sleep. */
  async function fireDue(): Promise<number> {
    const rows = await soonest()
    const now = certainNow(executor)
    const due = rows.filter((row) => isDue(row, now))
    const later = rows.filter((row) => !isDue(row, now))
    skipped.report(due.length > 0 || keyed.isRunning() ? 'busy' : 'idle')
    if (rows.length === 0) return maxSleepMs(IDLE_POLL_INTERVAL_MS)
    const untilKeyed = keyed.start(due.filter(hasKey), now)
    const plain = due.filter((row) => !hasKey(row))
    if (plain.length === 0) return Math.min(untilSoonest(later, now), untilKeyed, maxSleepMs())
    const { fired, failures } = await fire(plain, now)
    if (fired === plain.length) return 0
    return Math.min(
      untilSoonest(later, now),
      failures === 0 ? LOCKED_RETRY_DELAY_MS : POLL_INTERVAL_MS,
    )
  }

  /**
   * The schedules that are due next. Those with a dedup key may have to wait for a transaction. If
   * they fill the whole result, the others are read separately, so that they need not wait too.
   */
  async function soonest(): Promise<readonly ScheduleRow[]> {
    const params = { kinds: names, most: MAX_SCHEDULES }
    const rows = await readSoonest({ ...params, are_plain: false })
    const now = certainNow(executor)
    const keyed = rows.filter(hasKey)
    const isCrowded = rows.length === MAX_SCHEDULES && keyed.length > 0
    if (!isCrowded || !rows.every((row) => isDue(row, now))) return rows
    return [...keyed, ...(await readSoonest({ ...params, are_plain: true }))]
  }

  // Plans and writes one batch after another. Computing a thousand missed times is slow, and the
  // handlers of this process must be able to run in between.
  async function fire(rows: readonly ScheduleRow[], now: number): Promise<Fired> {
    const done = { fired: 0, failures: 0 }
    const onFailed = (schedule: string, error: unknown): void => {
      done.failures += 1
      reportFailure(schedule, error)
    }
    for (const batch of batchesOf(plannedFires(rows, now, onFailed))) {
      done.fired += await fireBatch(batch, onFailed)
    }
    return done
  }

  async function fireBatch(
    fires: readonly FireRow[],
    onFailed: (schedule: string, error: unknown) => void,
  ): Promise<number> {
    const moved = new Set<string>()
    await bisectBatch(
      fires,
      async (batch) => {
        for (const { schedule } of await firePlain(batch, lane, context)) moved.add(schedule)
      },
      ({ schedule }, error) => onFailed(schedule, error),
    )
    return moved.size
  }

  function maxSleepMs(whileListening: number = LISTENING_POLL_INTERVAL_MS): number {
    return notifier.isListening ? whileListening : POLL_INTERVAL_MS
  }

  function reportFailure(schedule: string, error: unknown): void {
    onFailure(withScheduleName(schedule, error))
  }

  function pauseAfterFailure(error: unknown): number {
    onFailure(error)
    return POLL_INTERVAL_MS
  }

  return {
    run: () => (running = run()),
    fireRemaining() {
      loop.stop()
      const cutoff = certainNow(executor)
      return () => fireDueBy(cutoff).finally(() => skipped.report('ended'))
    },
    onPolled(fire) {
      polled = fire
      loop.wake()
    },
    stop() {
      isStopped = true
      keyed.stop()
      loop.stop()
    },
  }
}

interface Fired {
  readonly fired: number
  readonly failures: number
}

/**
 * Plans each fire when the caller needs it. A pattern that this release cannot read is reported,
 * and does not stop the others.
 */
function* plannedFires(
  rows: readonly ScheduleRow[],
  now: number,
  failed: (schedule: string, error: unknown) => void,
): Generator<FireRow, void> {
  for (const row of rows) {
    const fire = attempt(() => dueFire(row, now))
    if ('error' in fire) failed(row.schedule, fire.error)
    else yield fire.value
  }
}

function* batchesOf(fires: Iterable<FireRow>): Generator<readonly FireRow[], void> {
  let batch: FireRow[] = []
  let jobs = 0
  for (const fire of fires) {
    batch.push(fire)
    jobs += fire.asks.length
    if (jobs < MAX_JOBS) continue
    yield batch
    batch = []
    jobs = 0
  }
  if (batch.length > 0) yield batch
}

type Attempt<T> = { readonly value: T } | { readonly error: unknown }

function attempt<T>(work: () => T): Attempt<T> {
  try {
    return { value: work() }
  } catch (error) {
    return { error }
  }
}

function hasKey({ dedup_key: key }: ScheduleRow): boolean {
  return key !== null
}

function isDue({ next_fire_at: at }: ScheduleRow, now: number): boolean {
  return at !== null && at <= now
}

function untilSoonest(rows: readonly ScheduleRow[], now: number): number {
  const instants = rows.map(({ next_fire_at: at }) => at ?? Number.POSITIVE_INFINITY)
  return Math.max(1, Math.min(...instants) - now)
}

function withScheduleName(schedule: string, cause: unknown): Error {
  const why = messageOf(cause)
  return new Error(`schedule ${JSON.stringify(schedule)}: ${why}`, { cause })
}
