import assert from 'node:assert'
import { defineJob, typed } from '../../../src/index.ts'
import type { JobKind, KindTypes, Mill, Run, Schema, Transaction } from '../../../src/index.ts'

/** What a job does around an outage. Only its first run meets the outage. */
export interface Script {
  readonly mill: Mill
  /** Its own lock. */
  readonly lock: string
  /** An effect outside the database. */
  send(name: string): void
  /** Resolves when the outage has begun. */
  outage(): Promise<void>
  /** Sends `last` when the outage has ended. What it does if the signal aborts before depends on the job's reaction. */
  work(signal: AbortSignal): Promise<void>
  /** An effect in the database, for which the lock should be held. */
  book(tx: Pick<Transaction, 'query'>, lock: AbortSignal): Promise<void>
}

// The clock moves in whole seconds, so the last attempt to write a step comes before the abort.
export const LEASE = '16500ms'
export const TIMEOUT = '32s'
const LOCK_OPTIONS = { ttl: '6s' } as const
const ONE_ATTEMPT = { retry: { failures: 1 } }

export const child: JobKind<KindTypes & { input: undefined }> = defineJob('child', { lease: LEASE })

export function defineKind(name: string, options: object): Kind {
  return defineJob(name, { lease: LEASE, carry: { page: 0 }, output: typed<string>(), ...options })
}

export type Kind = JobKind<
  KindTypes & { input: undefined; carry: { page: number }; output?: Schema<string, string> }
>
export type Program = (run: Run<Kind>, script: Script) => Promise<unknown>

async function sendFirst({ send, outage }: Script): Promise<void> {
  send('first')
  await outage()
}

async function underLock(script: Script, fn: (lock: AbortSignal) => Promise<unknown>) {
  await using lock = await script.mill.lock(script.lock, LOCK_OPTIONS)
  await fn(lock.signal)
}

type HandlerWrite =
  | 'outcome'
  | 'outcome of a batch'
  | 'lease renewal'
  | 'step'
  | 'running step'
  | 'step with one attempt'
  | 'at-most-once step'
  | 'mark of a step'
  | 'child call'
  | 'checkpoint'
  | 'output'
  | 'lock renewal'
  | 'transaction'
  | 'transaction step'

/** By the write that is in flight during the outage. */
export const PROGRAMS: Record<HandlerWrite, Program> = {
  outcome: (_, script) => sendFirst(script),
  async 'outcome of a batch'(run, script) {
    await sendFirst(script)
    await script.work(run.signal)
  },
  async 'lease renewal'(run, script) {
    await sendFirst(script)
    await script.work(run.signal)
  },
  async step(run, script) {
    await run.step('first', () => sendFirst(script))
    await run.step('last', () => script.work(run.signal))
  },
  'running step': (run, script) =>
    run.step('both', async () => {
      await sendFirst(script)
      await script.work(run.signal)
    }),
  'step with one attempt': (run, script) => run.step('first', () => sendFirst(script), ONE_ATTEMPT),
  'at-most-once step': (run, script) =>
    run.step('first', () => sendFirst(script), { atMostOnce: true }),
  async 'mark of a step'(run, script) {
    await run.step('reserve', () => {})
    await script.outage()
    await run.step('first', () => script.send('first'), ONE_ATTEMPT)
  },
  async 'child call'(run, script) {
    await run.step('first', () => script.send('first'))
    await script.outage()
    await run.call(child, undefined, { name: 'child' })
    await run.step('last', () => script.work(run.signal))
  },
  async checkpoint(run, script) {
    if (run.carry.page === 0) {
      await sendFirst(script)
      run.carry.page = 1
      await run.checkpoint()
    }
    await script.work(run.signal)
  },
  async output(run, script) {
    await sendFirst(script)
    run.emit('chunk')
    await script.work(run.signal)
  },
  'lock renewal': (run, script) =>
    script.mill.withLock(script.lock, LOCK_OPTIONS, async (lock) => {
      await sendFirst(script)
      await script.work(AbortSignal.any([run.signal, lock.signal]))
    }),
  transaction: (run, script) =>
    underLock(script, async (lock) => {
      await sendFirst(script)
      await run.transaction((tx) => script.book(tx, lock))
    }),
  'transaction step': (run, script) =>
    underLock(script, async (lock) => {
      await script.outage()
      await run.transaction('book', (tx) => script.book(tx, lock))
    }),
}

/** No worker runs it: the application claims it, and completes it during the outage. */
export const MANUAL_CLAIM = 'outcome of a manual claim'

export type Write = HandlerWrite | typeof MANUAL_CLAIM

export const REACTIONS = ['throws', 'returns half', 'finishes'] as const

export const LIMITS = {
  default: {},
  'two crashes': { crashes: 2 },
  'one failure with crashes': { failures: 1, crashes: 3 },
  'failures with one crash': { failures: 3, crashes: 1 },
  'one failure': { failures: 1 },
  'at most once': { failures: 1, crashes: 1 },
}

export interface Case {
  readonly write: Write
  readonly reaction: (typeof REACTIONS)[number]
  readonly limits: keyof typeof LIMITS
}

export function keysOf<T extends object>(table: T): readonly (keyof T & string)[] {
  return Object.keys(table).filter((key): key is keyof T & string => key in table)
}

/** Starts again after the last value. */
export function rotate<T>(values: readonly T[], turn: number): T {
  const value = values[turn % values.length]
  assert(value !== undefined)
  return value
}

/** Every write with all limits. Each such pair meets every reaction in three consecutive turns. */
export function casesOf(turn: number): readonly Case[] {
  const writes: readonly Write[] = [...keysOf(PROGRAMS), MANUAL_CLAIM]
  return writes.flatMap((write, row) =>
    keysOf(LIMITS).map((limits, column) => ({
      write,
      limits,
      reaction: rotate(REACTIONS, row + column + turn),
    })),
  )
}
