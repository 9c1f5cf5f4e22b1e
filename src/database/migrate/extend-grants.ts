import type { TransactionSession } from '../database.ts'
import { quoted } from '../namespace.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'
import { ENVIRONMENTS } from '../verify/catalogue.ts'
import { expectedGrants } from './grants.ts'
import type { Grant } from './grants.ts'
import { grantedPrivileges } from './repair-statements.ts'

/**
 * A role that got `migrate grants`. No table records that, because the statements may be run
 * manually. So the privileges decide: the role has all of them on the tables and views of one
 * version, and none on later ones. A read-only role, or one with a revoked privilege, does not
 * match.
 */
export interface Grantee {
  readonly role: string
  /** The version whose grants it has. */
  readonly version: number
}

interface LiveGrant extends Grant {
  readonly target: string
  readonly canGrant: boolean
  readonly held: readonly { readonly role: string; readonly privilege: string }[]
}

// The version of the first release. A role with fewer tables than that was restricted on purpose.
const FIRST_RELEASED_VERSION = 11

/** `version`: that of the namespace. */
export async function findGrantees(
  transaction: TransactionSession,
  namespace: Namespace,
  version: number,
): Promise<readonly Grantee[]> {
  const required = (await readGrants(transaction, namespace, version)).filter(
    (grant) => grant.what !== 'sequence' && !isOptional(grant),
  )
  const roles = new Set(required.flatMap(({ held }) => held.map(({ role }) => role)))
  return [...roles].flatMap((role) => {
    const missing = required.filter((grant) => !hasGrant(role, grant))
    if (missing.length === 0) return [{ role, version }]
    const used = required.filter(({ held }) => held.some((each) => each.role === role))
    const granted = Math.max(FIRST_RELEASED_VERSION, ...used.map(({ since }) => since))
    return missing.every(({ since }) => since > granted) ? [{ role, version: granted }] : []
  })
}

/** Grants what the roles lack at this version. Returns the roles that got a privilege. */
export async function extendGrants(
  transaction: TransactionSession,
  namespace: Namespace,
  { grantees, version }: { readonly grantees: readonly Grantee[]; readonly version: number },
): Promise<readonly string[]> {
  if (grantees.length === 0) return []
  const grants = await readGrants(transaction, namespace, version)
  const extended: string[] = []
  for (const { role, version: granted } of grantees) {
    const statements = grants
      .filter((grant) => grant.canGrant && !hasGrant(role, grant))
      .filter((grant) => !isOptional(grant) || grant.since > granted)
      .map(
        ({ privileges, target }) =>
          `grant ${privileges.join(', ')} on ${target} to ${quoted(role)}`,
      )
    if (statements.length === 0) continue
    await transaction.execute(statements.join(';\n'))
    extended.push(role)
  }
  return extended
}

// An application can work without these grants: PUBLIC may execute functions by default, and only
// clients that name an environment read its table.
function isOptional({ what, name }: Grant): boolean {
  return what === 'function' || name === ENVIRONMENTS
}

function hasGrant(role: string, { privileges, held }: LiveGrant): boolean {
  return privileges.every((privilege) =>
    held.some((each) => each.role === role && each.privilege === privilege),
  )
}

async function readGrants(
  transaction: TransactionSession,
  namespace: Namespace,
  version: number,
): Promise<readonly LiveGrant[]> {
  // In a shared schema, a table of the application may have the name of a later object.
  const grants = expectedGrants().filter(({ since }) => since <= version)
  const { schema, prefix } = namespace
  const params = { schema, prefix, objects: JSON.stringify(grants) }
  const all = await transaction.query(bind(grantedPrivileges, params, namespace))
  return grants.flatMap((grant) => {
    const rows = all.filter(({ name }) => name === grant.name)
    const [first] = rows
    if (first === undefined) return []
    const held = rows.flatMap(({ role, privilege }) =>
      typeof role === 'string' ? [{ role, privilege: String(privilege) }] : [],
    )
    return [
      { ...grant, target: String(first['target']), canGrant: first['can_grant'] === true, held },
    ]
  })
}
