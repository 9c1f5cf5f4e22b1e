import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from 'pg'
import { connect } from '../../src/client.ts'
import type { ManualClock } from '../../src/core/time/manual-clock.ts'
import type { Clock } from '../../src/core/time/clock.ts'
import { createEngine } from '../../src/database/connect.ts'
import type { Mill } from '../../src/index.ts'
import { openSettings } from '../../src/open-options.ts'
import type { OpenOptions } from '../../src/open-options.ts'
import { manualSetup, setup } from '../support/mill.ts'
import type { Setup, SetupOptions } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import type { Statements } from '../support/statements.ts'
import { until } from '../support/until.ts'

/** Several clients on one schema, each with its own connections, as the processes of an application. */
export interface Replicas extends Setup {
  /** The statements of all clients. */
  readonly statements: Statements
  /** Opens another client, which ends with the others. */
  join(options?: JoinOptions): Promise<Mill>
  /** Resolves when no statement is in flight, and none has started for a moment. */
  idle(): Promise<void>
  /** Resolves when this many jobs have completed. */
  completed(count: number): Promise<void>
  /** Resolves when this many clients receive notifications. */
  listening(count: number): Promise<void>
}

export interface JoinOptions extends OpenOptions {
  readonly url?: string
  readonly clock?: Clock
}

/** All clients share a manual clock. */
export interface ManualReplicas extends Replicas {
  readonly clock: ManualClock
  /** Moves the clock in steps, and lets the workers finish after each. */
  pass(ms: number, stepMs?: number): Promise<void>
  /** Moves the clock in steps until the condition is met. */
  passUntil(condition: () => unknown, stepMs: number): Promise<void>
}

export const SLOW: { tags: string[] } = { tags: ['slow'] }

const IDLE_MS = 20

export async function setupReplicas(options?: SetupOptions): Promise<Replicas> {
  return replicasOn(await setup(options), undefined)
}

export async function manualReplicas(options?: SetupOptions): Promise<ManualReplicas> {
  const base = await manualSetup(options)
  const { clock } = base
  const all = replicasOn(base, clock)
  async function pass(ms: number, stepMs = ms): Promise<void> {
    await all.idle()
    for (let left = ms; left > 0; left -= stepMs) {
      clock.advance(Math.min(left, stepMs))
      await all.idle()
    }
  }
  async function passUntil(condition: () => unknown, stepMs: number): Promise<void> {
    await until(
      async () => {
        await all.idle()
        if (await condition()) return true
        clock.advance(stepMs)
        return false
      },
      { every: 0 },
    )
  }
  return { ...all, clock, pass, passUntil }
}

function replicasOn(base: Setup, sharedClock: Clock | undefined): Replicas {
  const { schema } = base
  const statements = watchStatements(schema)
  const mills: Mill[] = []

  async function close(): Promise<void> {
    statements[Symbol.dispose]()
    await Promise.all(mills.map((mill) => mill.close()))
    await base.close()
  }

  return {
    ...base,
    statements,
    async join({ url = base.url, clock = sharedClock, ...options } = {}) {
      const settings = openSettings({ logger: false, ...options, schema }, false)
      const mill = await connect(await createEngine(url), settings, clock)
      mills.push(mill)
      return mill
    },
    idle: () => statements.quiet(IDLE_MS),
    async listening(count) {
      const listeners = `pg_stat_activity where datname = current_database() and state = 'idle' and application_name = 'millrace listen'`
      await until(async () => (await countOf(base.sql, listeners)) >= count)
    },
    async completed(count) {
      await until(
        async () => (await countOf(base.sql, `finished where state = 'completed'`)) >= count,
      )
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}

/** `from`: a table, and maybe a condition. */
export async function countOf(sql: Client, from: string): Promise<number> {
  const { rows } = await sql.query(`select count(*)::int as count from ${from}`)
  return rows[0].count
}

/** The times at which runs that have ended were claimed, in order. With `group`, only those of its jobs. */
export async function startTimes(sql: Client, group?: string): Promise<readonly number[]> {
  const { rows } = await sql.query<{ started_at: Date }>(
    `select t.started_at
     from timeline t
     join all_jobs j on j.id = t.job_id
     where t.started_at is not null and ($1::text is null or j.group_name = $1)
     order by t.started_at`,
    [group ?? null],
  )
  return rows.map(({ started_at }) => started_at.getTime())
}

/** The greatest number of these times within any period of this length. */
export function maxWithin(times: readonly number[], ms: number): number {
  return Math.max(...times.map((from) => times.filter((at) => at >= from && at < from + ms).length))
}

export function range(length: number): readonly number[] {
  return Array.from({ length }, (_, index) => index)
}

export function repeated<T>(value: T, length: number): readonly T[] {
  return range(length).map(() => value)
}

export function occurrences<T>(items: readonly T[], item: T): number {
  return items.filter((each) => each === item).length
}

/** Holds runs until the test ends them, one by one. */
export interface HeldRuns extends Disposable {
  /** What has started, in order. */
  readonly started: readonly string[]
  readonly running: readonly string[]
  /** For handlers. */
  hold(name: string): Promise<void>
  /** Ends the oldest run, or the oldest of this name. */
  end(name?: string): void
  /** Ends all runs, and from now on each new one at once. */
  endAll(): void
}

export function heldRuns(): HeldRuns {
  const started: string[] = []
  const held: { readonly name: string; readonly end: () => void }[] = []
  let isOpen = false
  function endAll(): void {
    isOpen = true
    for (const { end } of held.splice(0)) end()
  }
  return {
    started,
    get running() {
      return held.map(({ name }) => name)
    },
    async hold(name) {
      started.push(name)
      if (!isOpen) await new Promise<void>((end) => void held.push({ name, end }))
    },
    end(name) {
      const index = held.findIndex((run) => name === undefined || run.name === name)
      if (index === -1) throw new Error(`no run is held: ${name ?? 'any'}`)
      held.splice(index, 1)[0]?.end()
    },
    endAll,
    [Symbol.dispose]: endAll,
  }
}

/** Measures how many runs overlap: all together, and those of one key. */
export interface Overlap {
  readonly peak: number
  readonly peakOfKey: number
  /** For handlers: a run of this length. */
  run(key: string, ms: number): Promise<void>
}

export function overlap(): Overlap {
  const running: string[] = []
  const result = {
    peak: 0,
    peakOfKey: 0,
    async run(key: string, ms: number) {
      running.push(key)
      result.peak = Math.max(result.peak, running.length)
      result.peakOfKey = Math.max(result.peakOfKey, occurrences(running, key))
      await pause(ms)
      running.splice(running.indexOf(key), 1)
    },
  }
  return result
}
