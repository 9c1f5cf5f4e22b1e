import type { Clock } from '../core/time/clock.ts'
import type { Failures, Finding, Mill, Rates, Stats, WorkerRecord } from '../index.ts'
import type { DashboardSettings } from './options.ts'
import { createShared, LEAST } from './shared.ts'
import type { Shared } from './shared.ts'

/** Statistics that several pages show. Each has its own TTL, so a slow query does not make the others stale. */
export interface Numbers {
  readonly stats: Shared<Stats>
  readonly workers: Shared<readonly WorkerRecord[]>
  /** For the last hour, by minute. */
  readonly rates: Shared<Rates>
  /** For the last hour. */
  readonly failures: Shared<Failures>
  readonly attention: Shared<readonly Finding[]>
}

const SELDOM = 10_000

export function createNumbers(
  mill: Mill,
  clock: Clock,
  { targets }: Pick<DashboardSettings<unknown>, 'targets'>,
): Numbers {
  const share = <T>(least: number, read: () => Promise<T>): Shared<T> =>
    createShared({ clock, least, read, finish: (value) => value })
  return {
    stats: share(LEAST, () => mill.jobs.stats()),
    workers: share(LEAST, () => mill.workers.list()),
    rates: share(SELDOM, () => mill.jobs.rates({ last: '1h', every: '1m' })),
    failures: share(SELDOM, () => mill.jobs.failures()),
    attention: share(SELDOM, () => mill.health.attention({ targets })),
  }
}
