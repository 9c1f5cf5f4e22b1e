import { shellQuote } from '../../core/text.ts'
import { DatabaseError, NotMigratedError } from '../../errors.ts'
import type { Queryable, Session } from '../database.ts'
import { WrongEnvironmentError } from './environment-errors.ts'
import {
  currentRole,
  environments,
  labelFirst,
  lockEnvironments,
  relabel,
} from './environment-statements.ts'
import { flag, migrationCommand } from '../migrate/migration-command.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'
import { READ_ONLY } from '../drivers/errors/sqlstates.ts'

/**
 * The label that says which environment the data belongs to. The first client that names its
 * environment writes the label; clients of other environments are rejected from then on. It is
 * stored with the data, so a copy of production or a restored backup keeps it. Clients that name no
 * environment neither read nor write it.
 */

/** Empty if no client has written a label, or if the table does not exist yet. */
export async function readEnvironments(
  queryable: Queryable,
  namespace: Namespace,
): Promise<readonly string[]> {
  try {
    const rows = await queryable.query(bind(environments, {}, namespace))
    return rows.map(({ name }) => String(name))
  } catch (error) {
    if (error instanceof DatabaseError && UNDEFINED_OBJECT.has(error.sqlstate)) return []
    throw await withGrantCommand(error, queryable, namespace)
  }
}

/**
 * Turns a missing privilege into an error with the command that grants it. Roles that were granted
 * their privileges before this table existed lack it, and clients that name no environment do not need
 * it.
 */
async function withGrantCommand(
  error: unknown,
  queryable: Queryable,
  namespace: Namespace,
): Promise<unknown> {
  if (!(error instanceof DatabaseError) || error.sqlstate !== '42501') return error
  const [row] = await queryable.query(bind(currentRole, {}, namespace))
  const role = String(row?.['role'])
  const what = `role "${role}" may not use table "${namespace.prefix}environments". The owner must grant access`
  const command = migrationCommand(namespace, `grants ${flag('--role', role)}`)
  return new NotMigratedError(namespace.schema, [{ what, command }])
}

const UNDEFINED_OBJECT: ReadonlySet<string | null> = new Set(['42P01', '3F000'])

/**
 * Returns whether there is a label. Throws `WrongEnvironmentError` if it names another environment.
 */
export async function requireEnvironment(
  queryable: Queryable,
  namespace: Namespace,
  environment: string,
): Promise<boolean> {
  const labels = await readEnvironments(queryable, namespace)
  if (labels.every((label) => label === environment)) return labels.length > 0
  const command = migrationCommand(namespace, `label ${shellQuote(environment)}`)
  throw new WrongEnvironmentError({ schema: namespace.schema, environment }, labels, command)
}

/** Writes the label of data that has none. */
export async function labelIfMissing(
  session: Session,
  namespace: Namespace,
  { environment, now }: { readonly environment: string; readonly now: string },
): Promise<void> {
  try {
    await session.transaction(async (transaction) => {
      await transaction.query(bind(lockEnvironments, { place: namespace.channel }, namespace))
      await transaction.query(bind(labelFirst, { environment, now }, namespace))
    })
  } catch (error) {
    // On a read-only server this client can only read, so the label does not matter.
    if (error instanceof DatabaseError && error.sqlstate === READ_ONLY) return
    throw await withGrantCommand(error, session, namespace)
  }
  await requireEnvironment(session, namespace, environment)
}

/** Replaces the label, and returns the former ones. */
export async function replaceLabel(
  session: Session,
  namespace: Namespace,
  { environment, now }: { readonly environment: string; readonly now: string },
): Promise<readonly string[]> {
  return session.transaction(async (transaction) => {
    await transaction.query(bind(lockEnvironments, { place: namespace.channel }, namespace))
    const former = await transaction.query(bind(relabel, { environment, now }, namespace))
    return former.map(({ name }) => String(name))
  })
}
