import { setTimeout as pause } from 'node:timers/promises'
import type { JobFilter, Mill, Producer } from 'millrace'
import type { Pool } from 'pg'
import { collect } from '../../support/collect.ts'
import { kindOf, outboxOf } from './kinds.ts'
import type { Trial } from './kinds.ts'
import { now } from './log.ts'
import type { TrialLog } from './log.ts'

export interface OperatorContext {
  readonly trial: Trial
  readonly mill: Mill
  readonly pool: Pool
  readonly log: TrialLog
  /** Aborts when the trial has stalled. */
  readonly signal: AbortSignal
}

/** The application outside its workers. It uses only the public API. */
export interface Operator extends OperatorContext {
  /** Enqueues the next revision of the key, and returns the id of its job. */
  call(key: string): Promise<string>
  /** Enqueues the next two revisions. An outbox sends them in the opposite order of their commits. */
  callTwice(key: string): Promise<void>
  /** Enqueues the same revision twice concurrently. */
  race(key: string): Promise<unknown>
  rollBack(key: string): Promise<unknown>
  until(condition: () => boolean | Promise<boolean>, everyMs?: number): Promise<void>
  hasEnded(job: string): Promise<boolean>
  untilEnded(filter: JobFilter): Promise<void>
}

export function createOperator(context: OperatorContext): Operator {
  const { trial, mill, pool, log, signal } = context
  const [kind, outbox] = [kindOf(trial), outboxOf(trial)]
  const revisions = new Map<string, number>()

  function next(key: string): number {
    const revision = (revisions.get(key) ?? 0) + 1
    revisions.set(key, revision)
    return revision
  }

  async function write(producer: Producer, key: string, revision: number) {
    const [input, since] = [{ key, revisions: [revision] }, now()]
    const { id, outcome } =
      trial.handler === 'outbox'
        ? { ...(await producer.send(outbox, input)), outcome: 'inserted' }
        : await producer.enqueue(kind, input)
    return { job: id, key, revision, outcome, since }
  }

  async function inTransaction(key: string, revision: number, end: () => Promise<string>) {
    const client = await pool.connect()
    try {
      await client.query('begin')
      const call = await write(mill.in(client), key, revision)
      await client.query(await end())
      return call
    } finally {
      client.release()
    }
  }

  async function enqueue(key: string, revision: number): Promise<string> {
    const call = await (trial.enqueue === 'direct'
      ? write(mill, key, revision)
      : inTransaction(key, revision, () => pause(30, 'commit')))
    log.emit({ what: 'enqueued', ...call })
    return call.job
  }

  const operator: Operator = {
    ...context,
    call: (key) => enqueue(key, next(key)),
    async callTwice(key) {
      const [first, second] = [next(key), next(key)]
      if (trial.handler === 'outbox' && trial.enqueue === 'transaction') {
        const call = await inTransaction(key, second, () =>
          enqueue(key, first).then(() => 'commit'),
        )
        log.emit({ what: 'enqueued', ...call })
      } else {
        await enqueue(key, first)
        await enqueue(key, second)
      }
    },
    race(key) {
      const revision = next(key)
      return Promise.all([enqueue(key, revision), enqueue(key, revision)])
    },
    async rollBack(key) {
      const call = await inTransaction(key, next(key), () => pause(30, 'rollback'))
      log.emit({ what: 'rolled-back', ...call })
    },
    async until(condition, everyMs = 100) {
      while (!(await condition())) {
        signal.throwIfAborted()
        await pause(everyMs)
      }
    },
    async hasEnded(job) {
      const state = (await mill.jobs.get(job))?.state
      return state !== 'pending' && state !== 'running'
    },
    async untilEnded(filter) {
      const jobs = await collect(mill.jobs.list(filter))
      await Promise.all(jobs.map(({ id }) => mill.jobs.wait(id, { signal })))
    },
  }
  return operator
}
