import { messageOf } from './error-message.ts'
import { DatabaseError } from '../errors.ts'
import { notice } from './contracts/telemetry.ts'
import type { Notice, Origin } from './contracts/telemetry.ts'
import type { Clock } from './time/clock.ts'

/** Publishes the first notice at once, and then one every `quietMs`, with the number of those left out. */
export function throttleNotices(clock: Clock, quietMs: number = 10_000): (each: Notice) => void {
  let quietUntil = Number.NEGATIVE_INFINITY
  let leftOut = 0
  return (each) => {
    const now = clock.now()
    if (now < quietUntil) {
      leftOut += 1
      return
    }
    const facts = { ...each.facts, ...(leftOut > 0 && { leftOut }) }
    quietUntil = now + quietMs
    leftOut = 0
    notice({ ...each, facts })
  }
}

/** No caller gets this error, which may come from a hook such as Sequelize's `afterCommit`. */
export function noticeErrorAfterCommit(origin: Origin, facts: object, error: unknown): void {
  if (error instanceof DatabaseError) return
  const message = 'a transaction was committed, but its library reported an error'
  notice({ origin, level: 'warn', message, facts: { ...facts, error: messageOf(error) } })
}
