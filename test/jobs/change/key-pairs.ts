// Runs two transactions on one dedup key, both one after the other and overlapping, and compares the results.
import type { Client } from 'pg'
import { DatabaseError, defineJob, typed } from '../../../src/index.ts'
import type { Setup } from '../../support/mill.ts'

const key = 'doc'
export const SCOPES = {
  pending: { dedup: { key: 'doc', scope: 'pending' } },
  keep: { dedup: { key: 'doc', scope: 'pending' }, merge: 'keep' },
  independent: { dedup: { key: 'doc' }, merge: 'independent' },
  live: { dedup: { key: 'doc', scope: 'live' }, merge: 'keep' },
  rerun: { dedup: { key: 'doc', scope: 'live', rerun: true } },
  record: { dedup: { key: 'doc', scope: 'record' }, keep: { completed: '7d' } },
  throttle: { dedup: { key: 'doc', throttle: '1h' } },
  debounce: { dedup: { key: 'doc', debounce: '1h', scope: 'pending' } },
} as const

/** `replace` is a cancel, and then an enqueue. */
export type Call = 'enqueue' | 'cancel' | 'replace' | 'signal'

export interface Pair {
  readonly scope: (typeof SCOPES)[keyof typeof SCOPES]
  readonly existing: 'none' | 'pending' | 'running'
  readonly first: Call
  readonly second: Call
}

interface Transaction {
  /** Makes the next call, if one is left. */
  next(): Promise<void>
  /** Makes the remaining calls. */
  rest(): Promise<void>
  /** Also commits. */
  finish(): Promise<void>
}

/** Resolves when the work of the second transaction has ended, or waits for a lock. */
type Start = (work: Promise<void>) => Promise<void>
type Order = (first: Transaction, second: Transaction, start: Start) => Promise<unknown>

const SERIAL: readonly Order[] = [
  (first, second) => first.finish().then(second.finish),
  (first, second) => second.finish().then(first.finish),
]

const OVERLAPS: Readonly<Record<string, Order>> = {
  async 'first commits first'(first, second, start) {
    await first.rest()
    const calls = second.rest()
    await start(calls)
    await first.finish()
    await calls.then(second.finish)
  },
  // This also puts the second between the two calls of a replacement.
  async 'second commits early'(first, second, start) {
    await first.next()
    const whole = second.finish()
    await start(whole)
    await Promise.all([first.finish(), whole])
  },
  async 'second commits first'(first, second, start) {
    await first.rest()
    const whole = second.finish()
    await start(whole)
    await Promise.all([first.finish(), whole])
  },
}

/** Returns a function that lists the results of a pair which neither serial order has. */
export async function createPairRunner(t: Setup): Promise<(pair: Pair) => Promise<string[]>> {
  const sessions = [await t.session(), await t.session()] as const
  const { pid } = (await sessions[1].query('select pg_backend_pid() as pid')).rows[0]

  async function start(work: Promise<void>): Promise<void> {
    let hasEnded = false
    const onEnd = (): boolean => (hasEnded = true)
    void work.then(onEnd, onEnd)
    const blockers = 'select from unnest(pg_blocking_pids($1))'
    while (!hasEnded) if ((await t.sql.query(blockers, [pid])).rowCount !== 0) return
  }

  async function play(pair: Pair, order: Order): Promise<string> {
    const options = { input: typed<string>(), signals: { ping: typed<string>() } }
    const kind = defineJob('review', { ...options, ...pair.scope })
    const responses: Record<string, unknown[]> = { first: [], second: [] }
    let isDeadlocked = false

    async function begin(sql: Client, name: 'first' | 'second'): Promise<Transaction> {
      await sql.query(`begin; set local deadlock_timeout = '50ms'`)
      const tx = t.mill.in(sql)
      const enqueue = async () => (await tx.enqueue(kind, name)).outcome
      const cancel = async () => (await tx.jobs.cancel({ kind, dedupKey: key })).applied
      // In a transaction, only SQL can signal by key.
      const text = `select send_signal('review', 'ping', '"hello"', dedup_key => $1) as applied`
      const signal = async () => (await sql.query(text, [key])).rows[0].applied
      const calls: (() => Promise<unknown>)[] = {
        enqueue: [enqueue],
        cancel: [cancel],
        replace: [cancel, enqueue],
        signal: [signal],
      }[pair[name]]
      async function next(): Promise<void> {
        try {
          responses[name]?.push(await calls.shift()?.())
        } catch (error) {
          if (!(error instanceof DatabaseError) || error.sqlstate !== '40P01') throw error
          isDeadlocked = true
          calls.length = 0
        }
      }
      async function rest(): Promise<void> {
        while (calls.length > 0) await next()
      }
      return { next, rest, finish: () => rest().then(async () => void (await sql.query('commit'))) }
    }

    const tables = ['ready', 'leases', 'finished', 'throttles', 'signals', 'jobs']
    await t.sql.query(tables.map((table) => `delete from ${table};`).join(''))
    if (pair.existing !== 'none') {
      const { id } = await t.mill.enqueue(kind, 'old')
      if (pair.existing === 'running') {
        await t.mill.jobs.reschedule(id, { at: new Date(0) })
        if ((await t.mill.claim({ kinds: [kind] })).length === 0) throw new Error('no job is due')
      }
    }
    await order(await begin(sessions[0], 'first'), await begin(sessions[1], 'second'), start)
    const { rows: live } = await t.sql.query(`
      select j.payload::text as input, (select count(*)::int from signals s where s.job_id = j.id) as signals
      from jobs j
      where id in (select job_id from ready union select job_id from leases where cancel_requested_at is null)
      order by 1`)
    return isDeadlocked ? 'deadlock' : JSON.stringify({ ...responses, live })
  }

  return async (pair) => {
    const serial: string[] = []
    for (const order of SERIAL) serial.push(await play(pair, order))
    const anomalies: string[] = []
    for (const [name, order] of Object.entries(OVERLAPS)) {
      const result = await play(pair, order)
      if (!serial.includes(result)) anomalies.push(`${name}: ${result}`)
    }
    return anomalies
  }
}
