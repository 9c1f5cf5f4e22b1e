import type { Runner } from '../../database/connections/executor.ts'
import { endedHeads, takeTurns } from '../../outbox/turn-statements.ts'

const SCAN_SIZE = 200

/** Makes the next message of every free outbox key due. Unlike the loop of `outbox/turns.ts`, it scans all keys at once. */
export async function giveAllTurns(runner: Runner, hintUntil: () => string): Promise<void> {
  let after = { after_kind: '', after_key: '' }
  for (;;) {
    const [scan] = await runner.run(endedHeads, { ...after, most: SCAN_SIZE })
    const isLast = scan === undefined || scan.looked_at < SCAN_SIZE
    const keys = scan?.keys ?? null
    // The statement also takes new messages, so it is sent at least once.
    let hasMore = keys !== null || isLast
    while (hasMore) {
      const params = { keys: keys ?? '[]', most: SCAN_SIZE, hint_until: hintUntil() }
      const [row] = await runner.run(takeTurns, params)
      hasMore = row !== undefined && row.is_more && row.given + row.cleared > 0
    }
    if (isLast) return
    after = { after_kind: scan.last_kind ?? '', after_key: scan.last_key ?? '' }
  }
}
