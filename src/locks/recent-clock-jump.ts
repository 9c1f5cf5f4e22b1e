import type { Clock } from '../core/time/clock.ts'
import { instantText } from '../core/time/instant-text.ts'

/**
 * When this client's clock last jumped, because the process was stopped, the machine was suspended,
 * or the client reconnected. The holders of locks on the same machine may have been stopped too,
 * and could not renew. So for one renewal period of a lock after the jump, this client does not
 * take it merely because it has expired.
 *
 * A process that repeatedly blocks for seconds would never get such a lock, so jumps that soon
 * follow another one are ignored.
 */
export interface RecentClockJump {
  /**
   * As text for `timestamptz`; `-infinity` if the clock never jumped. Call it after the clock was
   * set.
   */
  last(): string
}

// Jumps within this time after another are ignored: three times the longest period that `take_lock`
// waits.
const JUMP_COOLDOWN_MS = 90_000

export function createRecentClockJump(clock: Clock, countJumps: () => number): RecentClockJump {
  let seen = countJumps()
  let lastJump = Number.NEGATIVE_INFINITY
  return {
    last() {
      if (countJumps() !== seen) {
        seen = countJumps()
        if (Math.abs(clock.now() - lastJump) > JUMP_COOLDOWN_MS) lastJump = clock.now()
      }
      return lastJump === Number.NEGATIVE_INFINITY ? '-infinity' : instantText(lastJump)
    },
  }
}
