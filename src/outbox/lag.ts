import type { ReadOutboxLag } from '../core/contracts/client-context.ts'
import { dateFrom } from '../core/time/instant-text.ts'
import type { Runner } from '../database/connections/executor.ts'
import { outboxLag } from './lag-statements.ts'

const MAX_KEYS = 1_000
const MAX_COUNTED_MESSAGES = 1_000

export function createReadOutboxLag(runner: () => Runner): ReadOutboxLag {
  return async (maxListed, name) => {
    const rows = await runner().run(outboxLag, {
      outbox: name ?? null,
      max_keys: MAX_KEYS,
      max_listed: maxListed,
      max_counted: MAX_COUNTED_MESSAGES,
    })
    const totals = rows.filter(({ key }) => key === null)
    return {
      outboxes: totals.map(({ outbox, since }) => ({
        outbox,
        since: since === null ? null : dateFrom(since),
      })),
      keys: rows.flatMap(({ outbox, key, id, since, waiting: value, is_partial }) =>
        key === null || id === null || since === null
          ? []
          : { outbox, key, id, since: dateFrom(since), waiting: { value, exact: !is_partial } },
      ),
      isPartial: totals.some(({ is_partial }) => is_partial),
    }
  }
}
