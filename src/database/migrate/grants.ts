import { DatabaseError, InvalidNameError, NotMigratedError } from '../../errors.ts'
import {
  ENVIRONMENTS,
  expectedCatalogue,
  HISTORY,
  readCatalogue,
  sequencesOf,
} from '../verify/catalogue.ts'
import type { ExpectedObject } from '../verify/catalogue.ts'
import { ownersProblem } from '../verify/owners.ts'
import type { Queryable, Session } from '../database.ts'
import { quoted } from '../namespace.ts'
import type { Namespace } from '../namespace.ts'
import { grantPendingCommits } from '../citus/commit-grants.ts'
import { isDistributed } from '../citus/distributed/mark.ts'
import { releasedMigrations } from '../migration-files.ts'
import { bind } from '../statement.ts'
import { readHistory, versionOf } from './migration-history.ts'
import { grantedPrivileges } from './repair-statements.ts'

/** The privileges of the application's role on one object. */
export interface Grant extends Omit<ExpectedObject, 'what'> {
  readonly what: 'table' | 'function' | 'sequence'
  readonly privileges: readonly string[]
}

/**
 * The privileges that a role needs to work with a namespace that another role owns and migrates: to
 * read and write the tables, to read the views and the history. It may not create, alter or drop
 * anything. It reads the sequences only for the start check.
 */
export function expectedGrants(): readonly Grant[] {
  const expected = expectedCatalogue()
  return [
    ...expected.flatMap((object): readonly Grant[] => {
      const { what, name } = object
      if (what === 'column' || what === 'index') return []
      if (what === 'function') return [{ ...object, what, privileges: ['execute'] }]
      if (what === 'view' || name === HISTORY)
        return [{ ...object, what: 'table', privileges: ['select'] }]
      return [
        {
          ...object,
          what,
          privileges: name === ENVIRONMENTS ? LABEL_PRIVILEGES : TABLE_PRIVILEGES,
        },
      ]
    }),
    ...sequencesOf(expected).map((sequence): Grant => ({
      ...sequence,
      what: 'sequence',
      definition: '',
      privileges: ['select'],
    })),
  ]
}

/** The statements of `migrate grants`. They are idempotent. */
export function grantStatements(
  namespace: Namespace,
  role: string,
  grants: readonly Grant[] = expectedGrants(),
): readonly string[] {
  const grantee = quoted(role)
  const schema = quoted(namespace.schema)
  const named = (name: string): string => `${schema}.${quoted(namespace.prefix + name)}`
  return [
    `grant usage on schema ${schema} to ${grantee}`,
    ...grants.map(
      ({ what, name, privileges }) =>
        `grant ${privileges.join(', ')} on ${what} ${named(name)} to ${grantee}`,
    ),
  ]
}

/** Grants the privileges in one transaction. The session must belong to the owner of the tables. */
export async function grantRole(
  session: Session,
  namespace: Namespace,
  role: string,
): Promise<readonly string[]> {
  try {
    return await session.transaction(async (transaction) => {
      const problem = await ownersProblem(transaction, namespace, role)
      if (problem !== undefined) throw new NotMigratedError(namespace.schema, [problem])
      const { hasCitus, canReadHistory } = await readCatalogue(transaction, namespace, [HISTORY])
      const history = canReadHistory ? await readHistory(transaction, namespace) : []
      // A later release may have dropped objects. Otherwise a missing one is an error.
      const isAhead = versionOf(history) > versionOf(await releasedMigrations())
      const grants = isAhead ? await existingGrants(transaction, namespace) : expectedGrants()
      const statements = grantStatements(namespace, role, grants)
      if (hasCitus && isDistributed(history)) {
        const { grantDistributed } = await import('../citus/distributed/distribute.ts')
        return grantDistributed(transaction, namespace, statements)
      }
      await transaction.execute(statements.join(';\n'))
      if (!hasCitus) return statements
      return [...statements, ...(await grantPendingCommits(transaction, namespace))]
    })
  } catch (error) {
    if (!(error instanceof DatabaseError) || error.sqlstate !== UNDEFINED_ROLE) throw error
    throw new InvalidNameError(
      'role',
      role,
      `the server has no such role. Create it first: create role ${quoted(role)} login`,
    )
  }
}

async function existingGrants(session: Queryable, namespace: Namespace): Promise<readonly Grant[]> {
  const { schema, prefix } = namespace
  const grants = expectedGrants()
  const params = { schema, prefix, objects: JSON.stringify(grants) }
  const rows = await session.query(bind(grantedPrivileges, params, namespace))
  return grants.filter((grant) => rows.some(({ name }) => name === grant.name))
}

const UNDEFINED_ROLE = '42704'
/** Clients write the first label. Only the owner may replace it, with `migrate label`. */
const LABEL_PRIVILEGES = ['select', 'insert']
const TABLE_PRIVILEGES = ['select', 'insert', 'update', 'delete']
