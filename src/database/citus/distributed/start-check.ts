import type { Queryable } from '../../database.ts'
import { migrationCommand, millraceCommand } from '../../migrate/migration-command.ts'
import type { DatabaseProblem } from '../../migrate/migration-history.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, unlistedStatement } from '../../statement.ts'
import type { CatalogueObject } from '../../verify/catalogue.ts'
import { findDrift } from '../../verify/drift.ts'
import type { Placement } from '../placement.ts'
import { readLayout } from './layout.ts'

const TESTED_MAJORS = [13, 14, 15]

const citusServer = unlistedStatement(
  'citus_server',
  `select current_setting('citus.version') as version, groupid = 0 as is_coordinator from pg_catalog.pg_dist_local_group`,
)

/** Distributed namespaces rely on internals of Citus, which another major version may change without an error. */
export function versionProblem(version: string): DatabaseProblem | undefined {
  if (TESTED_MAJORS.includes(Number.parseInt(version, 10))) return undefined
  return {
    code: 'drifted',
    what: `distributed namespaces need Citus ${TESTED_MAJORS[0]} to ${TESTED_MAJORS.at(-1)}, and this server has ${version}. Use one of those, or a release of Millrace that supports this version`,
    command: 'select citus_version()',
  }
}

/** For a schema that Citus distributes. Undefined: `migrate up --distribute` did not create it. */
export async function checkDistribution(
  queryable: Queryable,
  namespace: Namespace,
): Promise<Placement | undefined> {
  const [server] = await queryable.query(bind(citusServer, {}, namespace))
  if (server?.['is_coordinator'] !== true) {
    const what = `Citus distributes schema "${namespace.schema}", and this server is not the coordinator. Connect to the coordinator`
    const command = millraceCommand(
      { schema: namespace.schema, prefix: namespace.prefix },
      'doctor --database <coordinator>',
    )
    return { error: { code: 'drifted', what, command } }
  }
  const layout = await readLayout(queryable, namespace)
  if (layout === undefined) return undefined
  const error = versionProblem(String(server['version']))
  if (error !== undefined) return { error }
  if (layout.isComplete) return { layout }
  const what = `the distributed schema "${namespace.schema}" lacks the functions of this release, as after an interrupted migration`
  return { layout, error: { code: 'behind', what, command: migrationCommand(namespace, 'up') } }
}

/** `next_id()` replaces the identities. How the server prints its name depends on `search_path`. */
export const findDistributedDrift: typeof findDrift = (expected, live, namespace) => {
  const fill = `default ${namespace.apply('millrace.next_id()')}`
  const replace = <T extends CatalogueObject>(objects: readonly T[], pattern: RegExp): T[] =>
    objects.map((each) => ({ ...each, definition: each.definition.replace(pattern, () => fill) }))
  return findDrift(
    replace(expected, /generated always as identity/),
    replace(live, /default .*next_id"?\(\)/s),
    namespace,
  )
}
