import type { Executor, Runner } from '../database/connections/executor.ts'
import { withTimeout } from '../database/drivers/deadline.ts'
import { statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import type { KnownDefaults } from '../jobs/define/queue-defaults.ts'
import type { Settings } from '../jobs/define/stamped-options.ts'
import { defaultsIn, MAX_AGE_MS } from './queue-settings.ts'
import type { QueueSettings } from './queue-settings.ts'
import type { QueueRow } from './statements.ts'

// Reads only the catalogue, because a denied statement would abort the transaction. No row: the defaults are unreadable.
export const checkDefaultsAccess: Statement<
  { schema: string; prefix: string },
  { snapshot_age_ms: number }
> = statement(
  'check_defaults_access',
  `
select case
  when current_setting('transaction_isolation') = 'read committed' then 0
  else extract(epoch from statement_timestamp() - transaction_timestamp()) * 1000
end::float8 as snapshot_age_ms
from pg_catalog.pg_class c
join pg_catalog.pg_namespace n on n.oid = c.relnamespace
where n.nspname = $schema::text::name and c.relname = ($prefix::text || 'queues')::name
  and has_schema_privilege(n.oid, 'usage') and has_table_privilege(c.oid, 'select') and not row_security_active(c.oid)`,
)

export const readDefaults: Statement<
  Record<string, never>,
  Pick<QueueRow, 'queue' | 'defaults'>
> = statement(
  'read_defaults',
  'select queue, defaults::text as defaults from millrace.queues where defaults is not null',
)

interface CachedDefaults {
  readonly defaults: ReadonlyMap<string, Settings>
  /** By `Clock.elapsed`, when they were known to be current. */
  readonly readAt: number
  readonly expiresAt: number
}

type WithRunner = (work: (runner: Runner) => Promise<void>) => Promise<void>

const SHARED_READ_TIMEOUT_MS = 1_000
// The transaction's server may be up while the holder is down. Long retries would then exhaust the application's pool.
const HOLDER_RETRY_MS = 250

/**
 * The queues' defaults for the calls of a transaction. These are the client's, unless they have expired. Then the call reads
 * them through its transaction: behind a full pooler, the client's own connection would wait for that same transaction.
 * The result is not shared, because the transaction may have an old snapshot or belong to another database.
 */
export function createTransactionDefaults(
  shared: QueueSettings,
  { clock, namespace, distribution }: Executor,
): (holder: object, withRunner: WithRunner) => KnownDefaults {
  const cache = new WeakMap<object, CachedDefaults>()
  const retryMs = distribution === undefined ? undefined : HOLDER_RETRY_MS
  const readShared = async (): Promise<void> => shared.fresh(MAX_AGE_MS, retryMs)
  const readSharedSoon = (): Promise<void> =>
    withTimeout(SHARED_READ_TIMEOUT_MS, readShared(), Error)

  function isFresh(holder: object): boolean {
    return shared.revalidate() || clock.elapsed() < (cache.get(holder)?.expiresAt ?? -Infinity)
  }

  async function read(holder: object, runner: Runner): Promise<void> {
    if (isFresh(holder)) return
    const { schema, prefix } = namespace
    const now = clock.elapsed()
    const [access] = await runner.run(checkDefaultsAccess, { schema, prefix })
    if (access === undefined) return readShared()
    const readAt = now - access.snapshot_age_ms
    const isOld = access.snapshot_age_ms >= MAX_AGE_MS
    // Only another connection can see newer defaults. If none is free, the snapshot's must do.
    if (isOld) await readSharedSoon().catch(() => undefined)
    if (isFresh(holder)) return
    const defaults = new Map((await runner.run(readDefaults, {})).flatMap(defaultsIn))
    cache.set(holder, { defaults, readAt, expiresAt: (isOld ? now : readAt) + MAX_AGE_MS })
  }

  /** After one failed wait the call continues with the cached defaults, which `isFresh` reloads in the background. */
  function freshOutside(holder: object): KnownDefaults['fresh'] {
    let hasFailed = false
    return () => {
      if (isFresh(holder) || hasFailed) return undefined
      return readSharedSoon().catch(() => {
        hasFailed = true
      })
    }
  }

  return (holder, withRunner) => {
    function defaultsOf(queue: string): Settings | undefined {
      const own = cache.get(holder)
      return own === undefined || shared.isReadSince(own.readAt)
        ? shared.defaultsOf(queue)
        : own.defaults.get(queue)
    }
    return {
      defaultsOf,
      fresh: () => (isFresh(holder) ? undefined : withRunner((runner) => read(holder, runner))),
      outsideTransaction: () => ({ defaultsOf, fresh: freshOutside(holder) }),
    }
  }
}
