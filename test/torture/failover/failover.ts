import { setTimeout as pause } from 'node:timers/promises'
import { migrations } from 'millrace'
import { startPair } from '../../support/standby.ts'
import type { ServerPair } from '../../support/standby.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { jobsOf, recordsOf } from '../processes/evidence.ts'
import { PULSE_MS, SCHEDULE, startLoad, STREAM } from './load.ts'
import type { FailoverLoad } from './load.ts'
import type { Fact } from '../history/fact.ts'
import { checkHistory } from '../history/check.ts'
import { createOrders, effectFacts } from '../processes/orders.ts'
import { tableFacts } from '../processes/convert-facts.ts'

/**
 * A primary and a synchronous standby under load over a URL that names both; all processes of the
 * primary are killed at once, the standby is promoted, and the clients find it. No acknowledged
 * write may be lost, and jobs, streams, locks and schedules must continue. This repeats with the
 * roles swapped.
 */
export interface FailoverOptions {
  readonly seed: number
  readonly kills: number
  /** Milliseconds of load before each kill and after the last. */
  readonly betweenMs: number
  readonly leaseMs: number
  readonly consumerLeaseMs?: number | undefined
  /** Default false. Otherwise the primary is stopped, like an unreachable host. */
  readonly isHung?: boolean | undefined
  /** Default true. Otherwise the negative control: what is acknowledged is lost. */
  readonly isSynchronous?: boolean | undefined
}

export interface FailoverReport {
  readonly failovers: readonly FailoverTimes[]
  readonly counts: Readonly<Record<string, number>>
  readonly violations: readonly string[]
}

export interface FailoverTimes {
  /** From the kill until the new primary took writes. */
  readonly promotedMs: number
  /** From then until each activity resumed. */
  readonly resumedMs: Readonly<Record<string, number>>
}

const DRAIN_TIMEOUT_MS = 120_000

export async function failover(options: FailoverOptions): Promise<FailoverReport> {
  await using pair = await startPair(options)
  await pair.primary.createDatabase('torture')
  await prepare(pair)
  const load = await startLoad(pair.url('torture'), options)
  const failovers: FailoverTimes[] = []
  const faults: Fact[] = []
  try {
    for (let kill = 1; kill <= options.kills; kill += 1) {
      if (kill > 1) await pair.rebuild()
      await pause(options.betweenMs)
      failovers.push(await killPrimary(pair, load, { faults, isHung: options.isHung === true }))
    }
    await pause(options.betweenMs)
    await load.stopProducers()
    await untilCaughtUp(pair.primary.url('torture'))
  } finally {
    await load.close()
  }
  // Before the servers are closed.
  return await report({ pair, load, failovers, faults })
}

async function prepare(pair: ServerPair): Promise<void> {
  await using tables = migrations(pair.url('torture'))
  await tables.up()
  await createOrders(pair.primary.url('torture'))
  await runSql(
    pair.primary.url('torture'),
    `create table totals (n bigint generated always as identity, event_offset bigint, event text)`,
  )
}

async function killPrimary(
  pair: ServerPair,
  load: FailoverLoad,
  { faults, isHung }: { readonly faults: Fact[]; readonly isHung: boolean },
): Promise<FailoverTimes> {
  const from = Date.now()
  await pair.failOver(isHung ? 'SIGSTOP' : 'SIGKILL')
  const promoted = Date.now()
  await until(() => Object.keys(load.resumedAfter(promoted)).length === ACTIVITY_COUNT, {
    ms: 60_000,
  })
  // The clients are cut off until they have found it.
  const details = { what: 'fault', how: 'crash', target: null, from, to: Date.now() } as const
  faults.push({ at: from, process: 'harness', ...details })
  return { promotedMs: promoted - from, resumedMs: load.resumedAfter(promoted) }
}

const ACTIVITY_COUNT = 5

/** No job waits or runs, each consumer has seen all events, and the schedule is paused. */
async function untilCaughtUp(url: string): Promise<void> {
  await runSql(url, 'update millrace.schedules set paused_at = now()')
  await until(
    async () => {
      const [row] = await runSql(
        url,
        `select
           (select count(*) from millrace.ready) + (select count(*) from millrace.leases)
           + (select count(*) from millrace.event_inbox) as open,
           (select count(*) from millrace.consumers
            where coalesce(saved_offset, 0) < (select max(event_offset) from millrace.events)) as behind`,
      )
      return Number(row?.['open']) === 0 && Number(row?.['behind']) === 0
    },
    { ms: DRAIN_TIMEOUT_MS, every: 100 },
  )
}

interface Ended {
  readonly pair: ServerPair
  readonly load: FailoverLoad
  readonly failovers: readonly FailoverTimes[]
  readonly faults: readonly Fact[]
}

async function report({ pair, load, failovers, faults }: Ended): Promise<FailoverReport> {
  const url = pair.primary.url('torture')
  const facts = [...load.facts, ...faults, ...(await factsOf(url, load.facts))]
  const counts: Record<string, number> = {}
  for (const { what } of facts) counts[what] = (counts[what] ?? 0) + 1
  return { failovers, counts, violations: checkHistory(facts) }
}

/** The facts in the tables of the last primary. */
async function factsOf(url: string, logged: readonly Fact[]): Promise<readonly Fact[]> {
  return [
    ...tableFacts(await jobsOf(url), await recordsOf(url)),
    ...(await effectFacts(url)),
    ...(await eventFacts(url, logged)),
    ...(await fireFacts(url)),
  ]
}

async function eventFacts(url: string, logged: readonly Fact[]): Promise<readonly Fact[]> {
  const fact = { at: Date.now(), process: 'tables' }
  const rows = await runSql(
    url,
    'select event_offset::int as offset, id from millrace.events order by event_offset',
  )
  const seen = await runSql(url, 'select event_offset::int as offset, event from totals order by n')
  const published = new Set(
    logged.flatMap((each) => (each.what === 'published' ? [each.event] : [])),
  )
  const details = { stream: STREAM }
  return [
    ...rows.flatMap(({ offset, id }): readonly Fact[] => {
      const event = String(id)
      const sequenced = {
        ...fact,
        what: 'sequenced',
        ...details,
        event,
        offset: Number(offset),
      } as const
      // Its publish failed, but it was committed, so no consumer may miss it.
      if (published.has(event)) return [sequenced]
      return [sequenced, { ...fact, what: 'published', ...details, event }]
    }),
    ...seen.map(({ offset, event }, position): Fact => {
      const saw = { what: 'saw', consumer: 'totals', ...details, event: String(event) } as const
      return { at: fact.at + position, process: 'tables', ...saw, offset: Number(offset) }
    }),
  ]
}

/** Every boundary from the first fire to the next due one. */
async function fireFacts(url: string): Promise<readonly Fact[]> {
  const fact = { at: Date.now(), process: 'tables', schedule: SCHEDULE } as const
  const rows = await runSql(
    url,
    `select (extract(epoch from boundary) * 1000)::float8 as boundary from millrace.jobs
     where schedule is not null order by boundary`,
  )
  const [next] = await runSql(
    url,
    'select (extract(epoch from next_fire_at) * 1000)::float8 as at from millrace.schedules',
  )
  const fired = rows.map(({ boundary }) => Number(boundary))
  const end = Number(next?.['at'])
  const due: number[] = []
  for (let each = fired[0] ?? end; each < end; each += PULSE_MS) due.push(each)
  return [
    ...due.map((boundary): Fact => ({ ...fact, what: 'due', boundary })),
    ...fired.map((boundary): Fact => ({ ...fact, what: 'fired', boundary })),
  ]
}

export function failoverText({ failovers, counts, violations }: FailoverReport): string {
  const logged = Object.entries(counts).map(([what, count]) => `${count} ${what}`)
  return [
    ...failovers.map((times, index) => formatTimes(index + 1, times)),
    `history         ${logged.join(', ')}`,
    `violations      ${violations.length}`,
    ...violations.slice(0, 20).map((each) => `  ${each}`),
  ].join('\n')
}

function formatTimes(kill: number, { promotedMs, resumedMs }: FailoverTimes): string {
  const parts = Object.entries(resumedMs).map(([part, ms]) => `${part} ${ms}`)
  return `kill ${kill}: writable again after ${promotedMs} ms; then, in ms: ${parts.join(', ')}`
}
