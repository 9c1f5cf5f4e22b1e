import { CLOCK_TOLERANCE_MS, groupBy } from './history.ts'
import type { FactOf, History } from './history.ts'

/**
 * The holds of a lock follow each other in token order, and each ends before the next starts: its
 * holder released it or was notified of the loss, or its last term ended by the database's clock. A
 * stalled process logs late, which is not a violation by itself.
 */
export function lockViolations(history: History): readonly string[] {
  const holds = groupBy(holdsOf(history), ({ lock }) => lock)
  return [...holds.values()].flatMap((ofName) => {
    const inOrder = ofName.toSorted((one, other) => one.token - other.token)
    return inOrder.slice(1).flatMap((hold, position) => {
      const before = inOrder[position]
      return before === undefined ? [] : orderViolations(before, hold)
    })
  })
}

interface Hold {
  readonly lock: string
  readonly token: number
  readonly process: string
  readonly takenAt: number
  readonly from: number
  readonly until: number
  /** By the machine's clock; Infinity where the holder logged no end. */
  readonly overAt: number
}

function holdsOf(history: History): readonly Hold[] {
  const extended = groupBy(history.of('extended'), holdKey)
  const over = groupBy([...history.of('let-go'), ...history.of('lost')], holdKey)
  return history.of('took').map((took) => ({
    lock: took.lock,
    token: took.token,
    process: took.process,
    takenAt: took.at,
    from: took.from,
    until: Math.max(took.until, ...(extended.get(holdKey(took)) ?? []).map(({ until }) => until)),
    overAt: Math.min(
      Number.POSITIVE_INFINITY,
      ...(over.get(holdKey(took)) ?? []).map(({ at }) => at),
    ),
  }))
}

function orderViolations(before: Hold, hold: Hold): readonly string[] {
  const name = `lock ${hold.lock}: ${hold.process} took it with token ${hold.token}`
  if (hold.token === before.token) return [`${name}, as ${before.process} did`]
  if (before.overAt <= hold.takenAt + CLOCK_TOLERANCE_MS || before.until <= hold.from) return []
  const isBackwards = hold.takenAt < before.takenAt && hold.from < before.from
  return isBackwards
    ? [`${name} before ${before.process} took it with ${before.token}`]
    : [`${name} while ${before.process} held it with ${before.token}`]
}

function holdKey({ lock, token }: FactOf<'took' | 'extended' | 'let-go' | 'lost'>): string {
  return `${token} ${lock}`
}
