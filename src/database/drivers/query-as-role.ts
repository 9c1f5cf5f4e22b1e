import type { Query, Row } from '../database.ts'
import type { Wire } from './wire.ts'

// The first switch is not local, so that a plain `set role` of the application does not outlast the commit.
const SWITCH_ROLE = `select
  pg_catalog.set_config('millrace.previous_role', pg_catalog.current_setting('role'), true),
  pg_catalog.set_config('role', $1::text, false),
  pg_catalog.set_config('role', $2::text, true)`
const RESTORE_ROLE = `select pg_catalog.set_config('role', pg_catalog.current_setting('millrace.previous_role'), true)`

/**
 * Runs a query as its `role`, and restores the application's role for its later statements and deferred triggers.
 * If the server rejects any of the three statements, only a rollback can follow, which restores the role too.
 */
export function queryAsRole(wire: Wire, query: Query): Promise<readonly Row[]> {
  const { role, isUnprepared } = query
  const isPipelined = wire.isPipelined === true
  if (role === undefined || !(isPipelined || role.isEmbedded || role.ofSession !== undefined))
    return wire.query(query)
  const values = [role.ofSession ?? role.name, role.name]
  const switched = wire.query({ name: 'switch_role', text: SWITCH_ROLE, values, isUnprepared })
  const restore = () =>
    wire.query({ name: 'restore_role', text: RESTORE_ROLE, values: [], isUnprepared })
  const rows = isPipelined ? wire.query(query) : switched.then(() => wire.query(query))
  const restored = isPipelined ? restore() : rows.then(restore, restore)
  const sent = [switched, rows, restored]
  return Promise.allSettled(sent)
    .then(() => Promise.all(sent))
    .then(() => rows)
}
