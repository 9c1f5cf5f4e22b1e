import { groupBy, isWithin, scopeName, timeText } from './history.ts'
import type { History, Lease, RateValue, Scope, Setting, Verdict } from './history.ts'

export type Level = 'queue' | 'group'

/** No claim brings the leases above the limit. Runs above a lowered limit go on. */
export function checkConcurrency(history: History, level: Level): Verdict {
  const violations: string[] = []
  let [checked, atLimit] = [0, 0]
  for (const { settings, leases } of scopesOf(history, history.concurrencies, level)) {
    let running: readonly Lease[] = []
    for (const lease of leases) {
      running = [...running.filter(({ to }) => to > lease.from), lease]
      const limit = Math.max(
        ...possibleSettings(settings, lease).map((each) => each?.value ?? Infinity),
      )
      if (limit === Infinity) continue
      checked += 1
      if (running.length === limit) atLimit += 1
      if (running.length <= limit) continue
      const name = scopeName(level === 'queue' ? { ...lease, group: null } : lease)
      violations.push(
        `${name} had ${running.length} runs at a limit of ${limit}, at ${timeText(lease.from)} with job ${lease.job}`,
      )
    }
  }
  return { violations, closeness: `${atLimit} of ${checked} starts took the last slot` }
}

/** No period has more than `limit + burst - 1` in costs, plus less than the cost of one job. */
export function checkRate(history: History, level: Level): Verdict {
  const periods = scopesOf(history, history.rates, level).flatMap(({ settings, leases }) => {
    const claims = leases.map((lease) => ({ lease, possible: possibleSettings(settings, lease) }))
    return settings.flatMap((setting) => {
      const { value: rate } = setting
      if (rate === null) return []
      const certain = claims
        .filter(({ possible }) => possible.length === 1 && possible[0] === setting)
        .map(({ lease }) => lease)
      const [name, max] = [scopeName(setting), rate.limit + (rate.burst ?? 1) - 1]
      return periodsOf(certain, rate).map((period) => ({ ...period, name, max, per: rate.per }))
    })
  })
  const violations = periods
    .filter(({ used, max }) => used > max)
    .map(
      ({ name, used, per, max, at }) =>
        `${name} started ${used} in ${per} ms at a limit of ${max}, until ${timeText(at)}`,
    )
  const shares = periods.map(({ used, max }) => used / max)
  const fullest = Math.round(shares.reduce((max, share) => Math.max(max, share), 0) * 100)
  const near = shares.filter((share) => share >= 0.9).length
  return {
    violations,
    closeness: `the fullest period had ${fullest} % of its limit; ${near} of ${shares.length} had at least 90 %`,
  }
}

/** The period that ends with each start. Its most expensive job counts as 1. */
function periodsOf(leases: readonly Lease[], { per }: RateValue): { at: number; used: number }[] {
  let period: readonly Lease[] = []
  return leases
    .toSorted((one, other) => one.startedAt - other.startedAt)
    .map((lease) => {
      period = [...period.filter(({ startedAt }) => lease.startedAt - startedAt < per), lease]
      const costs = period.map(({ cost }) => cost)
      const total = costs.reduce((sum, cost) => sum + cost, 0)
      return { at: lease.startedAt, used: total - Math.max(...costs) + 1 }
    })
}

/** The settings that the claim may have read. Undefined: it may have come before the first. */
function possibleSettings<T>(
  settings: readonly Setting<T>[],
  lease: Lease,
): (Setting<T> | undefined)[] {
  const last = settings.findLast(({ to }) => to < lease.sentAt)
  return [last, ...settings.filter(({ from, to }) => to >= lease.sentAt && from <= lease.from)]
}

function scopesOf<T extends Scope>({ leases }: History, all: readonly T[], level: Level) {
  const ofLevel = all.filter(({ group }) => (group === null) === (level === 'queue'))
  return [...groupBy(ofLevel, scopeName).values()].map((settings) => ({
    settings,
    leases: leases.filter((lease) => settings[0] !== undefined && isWithin(lease, settings[0])),
  }))
}
