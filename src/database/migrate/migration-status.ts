import { NotMigratedError } from '../../errors.ts'
import { inspectDatabase } from '../verify/check.ts'
import type { Queryable } from '../database.ts'
import { readEnvironments } from '../environment/environment.ts'
import type { Migration } from '../migration-files.ts'
import { findIncompatibleWorkers } from './incompatible-workers.ts'
import type { Upgrade } from './incompatible-workers.ts'
import { pendingMigrations, versionOf } from './migration-history.ts'
import type { AppliedMigration, DatabaseProblem } from './migration-history.ts'
import type { Namespace } from '../namespace.ts'

/** The state of one migration in the database. */
export interface MigrationState {
  readonly id: number
  /** The file: `0001-jobs.sql`. */
  readonly name: string
  /** `unknown` means that the database has this migration, but this release does not. */
  readonly state: 'applied' | 'pending' | 'unknown'
  readonly appliedAt: Date | null
  /** The release that applied it; null while pending, or when another tool ran the exported file. */
  readonly release: string | null
}

/** The result of `Migrations.status`: the version of the tables, and all problems with them. */
export interface MigrationStatus {
  readonly schema: string
  readonly prefix: string
  /** The newest migration applied; 0 for none. */
  readonly version: number
  /**
   * The environment that the data belongs to. Empty if no client has named one, or if this role may
   * not read it.
   */
  readonly environments: readonly string[]
  /** The newest migration of this release. */
  readonly needed: number
  readonly migrations: readonly MigrationState[]
  /** The problems found. Empty if this release can work with the database. */
  readonly problems: readonly DatabaseProblem[]
}

/** Reads the status. Creates nothing, even if there is no schema yet. */
export async function migrationStatus(
  queryable: Queryable,
  namespace: Namespace,
  { isEmbedded = false }: { readonly isEmbedded?: boolean } = {},
): Promise<MigrationStatus> {
  const { released, applied, problems } = await inspectDatabase(queryable, namespace)
  const version = versionOf(applied)
  const upgrade = { namespace, version, pending: pendingMigrations(released, applied), isEmbedded }
  return {
    schema: namespace.schema,
    prefix: namespace.prefix,
    version,
    environments: await readableEnvironments(queryable, namespace),
    needed: versionOf(released),
    migrations: migrationStates(released, applied),
    problems: await withIncompatibleWorkers(queryable, problems, upgrade),
  }
}

/** The cure for `behind` is `migrate up`, so that problem also says why the command would refuse. */
async function withIncompatibleWorkers(
  queryable: Queryable,
  problems: readonly DatabaseProblem[],
  upgrade: Upgrade,
): Promise<readonly DatabaseProblem[]> {
  // With any other problem, the table of workers may be missing or unreadable.
  if (problems.length === 0 || problems.some(({ code }) => code !== 'behind')) return problems
  const found = await findIncompatibleWorkers(queryable, upgrade)
  if (found === undefined) return problems
  return problems.map((each) => ({
    ...each,
    what: `${each.what}. It cannot be migrated while ${found.reason}`,
  }))
}

/**
 * A role without the privilege still gets the rest of the status. What it lacks is among the
 * problems.
 */
async function readableEnvironments(
  queryable: Queryable,
  namespace: Namespace,
): Promise<readonly string[]> {
  try {
    return await readEnvironments(queryable, namespace)
  } catch (error) {
    if (error instanceof NotMigratedError) return []
    throw error
  }
}

function migrationStates(
  released: readonly Migration[],
  applied: readonly AppliedMigration[],
): readonly MigrationState[] {
  const done = applied.map(({ id, name, appliedAt, release }): MigrationState => {
    const state = released.some((file) => file.id === id) ? 'applied' : 'unknown'
    return { id, name, state, appliedAt: new Date(appliedAt), release }
  })
  const pending = released
    .filter(({ id }) => !applied.some((row) => row.id === id))
    .map(({ id, name }): MigrationState => {
      return { id, name, state: 'pending', appliedAt: null, release: null }
    })
  return [...done, ...pending].toSorted((one, other) => one.id - other.id)
}
