import type { Runner } from '../connections/runner.ts'
import type { Namespace } from '../namespace.ts'
import { statement, unlistedStatement } from '../statement.ts'
import type { Statement } from '../statement.ts'

/** Sends the hint on commit. In a transaction of the application, the server may defer it (`relay.ts`). */
export const sqlSendHint = (hint: string): string =>
  `case when $may_defer::boolean then millrace.send_hint(${hint}) else pg_notify('{{channel}}', ${hint}) end`

/** The namespace for transactions of the application on Citus, where every statement may defer its hints (ADR 76). */
export function withDeferredHints(namespace: Namespace): Namespace {
  return {
    ...namespace,
    apply: (sql) =>
      namespace.apply(sql.replaceAll(`pg_notify('{{channel}}', `, 'millrace.send_hint(')),
    rendered: new Map(),
  }
}

/** `holder`: this client has the lease. `standby`: another has it, or a transaction with a deferred hint is open. */
export type RelayState = 'holder' | 'standby' | 'idle'

export const relayHints: Statement<
  { client: string; lease_ms: number | null },
  { state: RelayState }
> = statement('relay_hints', 'select millrace.relay_hints($client::text, $lease_ms::int) as state')

type CitusRelayParams = { client: string; lease_ms: number | null; is_needed: boolean }

interface CitusRelayRow {
  readonly state: RelayState
  readonly has_hints: boolean
}

/**
 * `has_hints` is read in the snapshot before the call. Like the call, it skips the rows that earlier calls have deleted.
 * A database without the extension has no nodes, so there the lease is requested only if it `is_needed` anyway.
 */
const relayHintsOnCitus = unlistedStatement<CitusRelayParams, CitusRelayRow>(
  'relay_hints_on_citus',
  `
with lease as (
  select coalesce((select l.relayed from millrace.relay_leases l order by l.ends_at desc limit 1), '1:1:') as relayed
)
select
  millrace.relay_hints(
    $client::text, case when $is_needed::boolean or to_regclass('pg_catalog.pg_dist_node') is not null then $lease_ms::int end
  ) as state,
  exists (select from millrace.deferred_hints d where d.transaction_id >= pg_snapshot_xmax(relayed))
    or exists (select from millrace.deferred_hints d where d.transaction_id = any (array(select pg_snapshot_xip(relayed)))) as has_hints
from lease`,
)

export async function relayOnCitus(
  runner: Runner,
  params: CitusRelayParams,
): Promise<CitusRelayRow | undefined> {
  return (await runner.run(relayHintsOnCitus, params))[0]
}
