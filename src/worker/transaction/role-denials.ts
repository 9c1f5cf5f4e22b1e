import type { Executor } from '../../database/connections/executor.ts'
import { expectedGrants } from '../../database/migrate/grants.ts'
import { countAsFailure, tableErrorOf } from '../settle/table-errors.ts'
import { missingPrivileges } from './transaction-statements.ts'
import { INSUFFICIENT_PRIVILEGE } from '../../database/drivers/errors/sqlstates.ts'

/**
 * A denied statement normally waits for an operator's grant. If the `role` that began the transaction lacks none, the
 * handler has set another role and would do so in every run, so the denial counts as a failure. The aborted transaction
 * cannot report its role, so call this after the rollback. Null stands for the worker's role.
 */
export async function classifyDenial(
  thrown: unknown,
  role: string | null,
  executor: Executor,
): Promise<void> {
  const denial = tableErrorOf(thrown)
  if (denial?.sqlstate !== INSUFFICIENT_PRIVILEGE) return
  const { schema, prefix } = executor.namespace
  const grants = expectedGrants().flatMap(({ what, name, privileges }) =>
    privileges.map((privilege) => ({ what, name: prefix + name, privilege })),
  )
  const missing = await (executor.distribution?.coordinator ?? executor)
    .lane('settle alone')
    .run(missingPrivileges, { role, schema, grants: JSON.stringify(grants) })
    // The next run checks again.
    .catch(() => undefined)
  if (missing?.length === 0) countAsFailure(denial)
}
