/**
 * When the clocks of a time zone change, from the time zone data of Node. A year is searched once,
 * day by day, and then cached, because the same few years are needed again and again.
 */
export interface Change {
  /** Milliseconds since the Unix epoch: the first instant with the new offset. */
  readonly at: number
  /** How far local time is ahead of UTC before and after the change, in milliseconds. */
  readonly before: number
  readonly after: number
}

/** A period in which the zone's offset does not change. */
export interface OffsetPeriod {
  readonly from: number
  /** Not included. */
  readonly until: number
  readonly offset: number
}

export function isZone(name: string): boolean {
  try {
    formatterOf(name)
    return true
  } catch {
    return false
  }
}

/**
 * The periods that cover the time from `from` to `to`, in order. The first and the last may reach
 * further.
 */
export function periodsOf(zone: string, from: number, to: number): readonly OffsetPeriod[] {
  const changes = changesBetween(zone, from, to)
  const [first] = changes
  const offset = first === undefined ? offsetAt(zone, from) : first.before
  const starts = [
    { at: Number.NEGATIVE_INFINITY, after: offset },
    ...changes.map(({ at, after }) => ({ at, after })),
  ]
  return starts.map(({ at, after }, index) => ({
    from: at,
    until: starts[index + 1]?.at ?? Number.POSITIVE_INFINITY,
    offset: after,
  }))
}

/** The changes after `from`, up to and including `to`. */
export function changesBetween(zone: string, from: number, to: number): readonly Change[] {
  const changes: Change[] = []
  for (let year = yearOf(from); year <= yearOf(to); year += 1) {
    for (const change of changesIn(zone, year)) {
      if (change.at > from && change.at <= to) changes.push(change)
    }
  }
  return changes
}

/** By how many milliseconds local time is ahead of UTC. */
export function offsetAt(zone: string, at: number): number {
  const [, sign, hours, minutes, seconds] = OFFSET.exec(formatterOf(zone).format(at)) ?? []
  if (sign === undefined) return 0
  const ahead = Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds ?? 0)
  return (sign === '-' ? -ahead : ahead) * SECOND
}

const SECOND = 1_000
const DAY = 86_400_000
const OFFSET = /GMT([+-])(\d\d):(\d\d)(?::(\d\d))?$/

// More than one process needs. If a cache gets larger, it is emptied.
const MAX_CACHE_SIZE = 500
const formatters = new Map<string, Intl.DateTimeFormat>()
const years = new Map<string, readonly Change[]>()

function formatterOf(zone: string): Intl.DateTimeFormat {
  return getOrCreate(formatters, zone, () => {
    return new Intl.DateTimeFormat('en-US', { timeZone: zone, timeZoneName: 'longOffset' })
  })
}

function changesIn(zone: string, year: number): readonly Change[] {
  return getOrCreate(years, `${year} ${zone}`, () => {
    const changes: Change[] = []
    const end = Date.UTC(year + 1, 0)
    let before = offsetAt(zone, Date.UTC(year, 0))
    for (let day = Date.UTC(year, 0) + DAY; day <= end; day += DAY) {
      const after = offsetAt(zone, day)
      if (after !== before) changes.push({ at: changeWithin(zone, day - DAY, day), before, after })
      before = after
    }
    return changes
  })
}

/** Finds the first second with the offset of `late`, by bisection. */
function changeWithin(zone: string, early: number, late: number): number {
  const offset = offsetAt(zone, late)
  let [before, after] = [early, late]
  while (after - before > SECOND) {
    const middle = before + Math.floor((after - before) / (2 * SECOND)) * SECOND
    if (offsetAt(zone, middle) === offset) after = middle
    else before = middle
  }
  return after
}

function getOrCreate<T>(cache: Map<string, T>, key: string, create: () => T): T {
  const cached = cache.get(key)
  if (cached !== undefined) return cached
  const created = create()
  if (cache.size >= MAX_CACHE_SIZE) cache.clear()
  cache.set(key, created)
  return created
}

function yearOf(at: number): number {
  return new Date(at).getUTCFullYear()
}
