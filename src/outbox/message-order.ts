import { toPlainArrayLiteral } from '../core/array-literal.ts'
import type { ReadMessageOrder } from '../core/contracts/client-context.ts'
import type { Runner } from '../database/connections/executor.ts'
import { statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'

// The row without an id says that there is any message with a key.
export const messagesAmong: Statement<
  { readonly ids: string },
  { readonly job_id: string | null; readonly halts: boolean }
> = statement(
  'messages_among',
  `
select l.job_id, l.halts and not l.is_over as halts
from unnest($ids::text::text[]) i(id)
cross join lateral (select m.job_id, m.halts, m.is_over from millrace.outbox_line m where m.job_id = i.id limit 1) l
union all
(select null, false from millrace.outbox_line l order by l.job_id limit 1)`,
)

export function createReadMessageOrder(runner: () => Runner): ReadMessageOrder {
  return async (ids) => {
    const rows = await runner().run(messagesAmong, { ids: toPlainArrayLiteral(ids) })
    return {
      hasAny: rows.length > 0,
      halts: new Map(
        rows.flatMap(({ job_id, halts }) => (job_id === null ? [] : [[job_id, halts]])),
      ),
    }
  }
}
