import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { open } from 'millrace'
import { startServer } from '../../support/postgres-server.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { evidenceOf } from './evidence.ts'
import type { OutboxEvidence } from './evidence.ts'
import { BACKOFF, LEASE_MS, senders, TABLES } from './senders.ts'
import { between, seededRandom } from '../random.ts'
import type { Random } from '../random.ts'

/**
 * An outbox under senders whose transactions commit in any order and workers that are killed at
 * random. At the end every committed message is delivered, or dead as planned. Messages of one key
 * are delivered one at a time, in the order of their commits if those did not overlap.
 */
export interface OutboxStorm {
  readonly durationMs: number
  readonly seed: number
  readonly senders: number
  readonly keys: number
  readonly workers: number
  /** Milliseconds between two kills of a worker, at most. */
  readonly maxKillIntervalMs: number
}

export interface OutboxReport extends OutboxEvidence {
  readonly kills: number
}

const PROGRAM = fileURLToPath(new URL('worker.mjs', import.meta.url))
const DRAIN_TIMEOUT_MS = 120_000

/** `npm run torture -- outbox`, on a server of its own. */
export async function outbox(options: OutboxStorm): Promise<OutboxReport> {
  const server = await startServer({ settings: { max_connections: '200' } })
  try {
    return await stormOutbox(await server.createDatabase('torture'), options)
  } finally {
    await server.close()
  }
}

/** On an empty database. */
export async function stormOutbox(url: string, options: OutboxStorm): Promise<OutboxReport> {
  await runSql(url, TABLES)
  const mill = await open(url, { migrate: 'auto', logger: false })
  const over = new AbortController()
  const random = seededRandom(options.seed)
  try {
    let kills = 0
    const onKill = (): void => {
      kills += 1
    }
    const killLoops = Array.from({ length: options.workers }, () =>
      runAndKill(url, {
        random,
        maxKillIntervalMs: options.maxKillIntervalMs,
        signal: over.signal,
        onKill,
      }),
    )
    const { senders: count, keys, seed } = options
    const sending = await senders(url, mill, { count, keys, seed })
    await pause(options.durationMs)
    // On a busy machine the first worker may have taken as long to start.
    await until(() => kills > 0, { ms: DRAIN_TIMEOUT_MS })
    await sending.stop()
    over.abort()
    await Promise.all(killLoops)
    return { ...(await evidenceOf(url)), kills }
  } finally {
    over.abort()
    await mill.close()
  }
}

interface KillLoop {
  readonly random: Random
  readonly maxKillIntervalMs: number
  readonly signal: AbortSignal
  readonly onKill: () => void
}

/**
 * One worker process after another, each killed after a while; the last drains the outbox and is
 * shut down.
 */
async function runAndKill(
  url: string,
  { random, maxKillIntervalMs, signal, onKill }: KillLoop,
): Promise<void> {
  for (;;) {
    const { child, exit } = await start(url)
    const ms = between(random, 0, maxKillIntervalMs)
    await pause(ms, undefined, { signal }).catch(() => undefined)
    if (signal.aborted) {
      await drained(url).catch(() => undefined)
      child.kill('SIGTERM')
      await exit
      return
    }
    child.kill('SIGKILL')
    await exit
    onKill()
  }
}

async function start(
  url: string,
): Promise<{ readonly child: ChildProcess; readonly exit: Promise<unknown> }> {
  const settings = JSON.stringify({ url, lease: LEASE_MS, backoff: BACKOFF })
  const child = fork(PROGRAM, [settings], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  let isReady = false
  child.on('message', () => {
    isReady = true
  })
  const exit = once(child, 'exit')
  await until(() => isReady || child.exitCode !== null, { ms: 60_000 })
  return { child, exit }
}

/** Everything has ended, and the last turns were passed on. */
async function drained(url: string): Promise<void> {
  await until(
    async () => {
      const [row] = await runSql(
        url,
        `select (select count(*) from millrace.ready) + (select count(*) from millrace.leases)
           + (select count(*) from millrace.outbox_inbox) + (select count(*) from millrace.outbox_heads) as left_over`,
      )
      return Number(row?.['left_over']) === 0
    },
    { ms: DRAIN_TIMEOUT_MS, every: 200 },
  )
}
