import type { MigrationProblem } from '../../errors.ts'
import { COPIED, COPY_MARK_ID } from '../copy/copy-mark.ts'
import type { Queryable, Row } from '../database.ts'
import { installCommand, migrationCommand } from './migration-command.ts'
import type { Migration } from '../migration-files.ts'
import { migrationHistory } from './migration-statements.ts'
import type { Namespace } from '../namespace.ts'
import { RELEASE } from '../../core/packed-release.ts'
import { bind } from '../statement.ts'

/**
 * A problem that keeps this release from working with the database. `code` is for programs; `what`
 * and `command` are for people.
 */
export interface DatabaseProblem extends MigrationProblem {
  readonly code: ProblemCode
  /**
   * With the code `behind`: the sequences that are behind their tables. Absent if the schema
   * version is behind.
   */
  readonly sequences?: readonly string[] | undefined
}

/** Identifies the type of a `DatabaseProblem`. */
export type ProblemCode =
  | 'missing'
  | 'forgotten'
  | 'encoding'
  | 'behind'
  | 'ahead'
  | 'edited'
  | 'unknown'
  | 'late'
  | 'drifted'
  | 'unreadable'

/** One row of the history. */
export interface AppliedMigration extends Omit<Migration, 'sql'> {
  /** Milliseconds since the Unix epoch. */
  readonly appliedAt: number
  readonly release: string | null
}

/** Reads the history of a namespace that has one. */
export async function readHistory(
  queryable: Queryable,
  namespace: Namespace,
): Promise<readonly AppliedMigration[]> {
  const rows = await queryable.query(bind(migrationHistory, {}, namespace))
  return rows.map(appliedMigration)
}

/** The number of the newest migration, 0 for none. */
export function versionOf(migrations: readonly { readonly id: number }[]): number {
  return migrations.reduce((newest, { id }) => Math.max(newest, id), 0)
}

/**
 * Compares the history with the migrations of this release and lists the differences, worst first.
 * First come problems that need manual attention (edited, unknown, ahead), then those that `migrate
 * up` solves. Newer migrations than this release knows are no problem as long as each says that
 * this release can work with it. So an old release keeps working while a new one is rolled out.
 */
export function historyProblems(
  released: readonly Migration[],
  applied: readonly AppliedMigration[],
  namespace: Namespace,
): readonly DatabaseProblem[] {
  const mark = applied.find(({ id }) => id === COPY_MARK_ID)
  if (mark !== undefined) return [copiedProblem(mark, namespace)]
  return [
    ...applied.flatMap((row) => editedProblem(row, released)),
    ...applied.flatMap((row) => unknownProblem(row, released)),
    ...aheadProblem({ released, applied, namespace }),
    ...lateMigrations(released, applied).map((file) => lateProblem(file, applied, namespace)),
    ...behindProblem({ released, applied, namespace }),
  ]
}

/** Migrations that are newer than the newest applied one. */
export function pendingMigrations(
  released: readonly Migration[],
  applied: readonly AppliedMigration[],
): readonly Migration[] {
  const newest = versionOf(applied)
  return released.filter(({ id }) => id > newest)
}

/** Migrations that are older than the newest applied one and were never applied. */
export function lateMigrations(
  released: readonly Migration[],
  applied: readonly AppliedMigration[],
): readonly Migration[] {
  const newest = versionOf(applied)
  return released.filter(({ id }) => id < newest && !applied.some((row) => row.id === id))
}

interface Comparison {
  readonly released: readonly Migration[]
  readonly applied: readonly AppliedMigration[]
  readonly namespace: Namespace
}

function copiedProblem(
  { name, appliedAt }: AppliedMigration,
  namespace: Namespace,
): DatabaseProblem {
  if (name !== COPIED) {
    return {
      code: 'unknown',
      what: `a copy of ${namespaceText(namespace)} to a server was interrupted. Keep this directory, and repeat the copy with the same server`,
      command: migrationCommand(namespace, 'copy --from DIRECTORY --database URL'),
    }
  }
  return {
    code: 'unknown',
    what: `${namespaceText(namespace)} was copied to a server at ${new Date(appliedAt).toISOString()}, so its jobs must not run here. Connect to that server instead. If no worker will ever use that copy, see --undo of migrate copy`,
    command: migrationCommand(namespace, 'status --database SERVER_URL'),
  }
}

function editedProblem(
  row: AppliedMigration,
  released: readonly Migration[],
): readonly DatabaseProblem[] {
  const file = released.find(({ id }) => id === row.id)
  if (file === undefined) return []
  if (file.name === row.name && file.checksum === row.checksum) return []
  const what =
    file.name === row.name
      ? `migration ${row.name} was edited after it was applied: the history has checksum ${row.checksum.slice(0, 12)}, the file ${file.checksum.slice(0, 12)}. Restore the released file`
      : `migration ${row.id} was applied as ${row.name}, this release has ${file.name}. Restore the released files`
  return [{ code: 'edited', what, command: restoreCommand(row) }]
}

// `npm ci` installs every package again. `npm install` would leave an edited file of the same
// version.
function restoreCommand(row: AppliedMigration): string {
  return row.release === null || row.release === RELEASE ? 'npm ci' : installCommand(row.release)
}

function unknownProblem(
  row: AppliedMigration,
  released: readonly Migration[],
): readonly DatabaseProblem[] {
  if (row.id > versionOf(released) || released.some(({ id }) => id === row.id)) return []
  const by = row.release === null ? '' : ` by release ${row.release}`
  return [
    {
      code: 'unknown',
      what: `migration ${row.name} was applied${by}, release ${RELEASE} has no such file. Use the release that it came with`,
      command: installCommand(row.release),
    },
  ]
}

function aheadProblem({ released, applied, namespace }: Comparison): readonly DatabaseProblem[] {
  const known = versionOf(released)
  const incompatible = applied.filter((row) => row.id > known && row.compatibleFrom > known)
  const newest = incompatible.at(-1)
  if (newest === undefined) return []
  return [
    {
      code: 'ahead',
      what: `${namespaceText(namespace)} is at version ${versionOf(applied)}, release ${RELEASE} knows ${known}, and ${newest.name} works only with releases that know ${newest.compatibleFrom}. Use the release that applied it`,
      command: installCommand(newest.release),
    },
  ]
}

function lateProblem(
  file: Migration,
  applied: readonly AppliedMigration[],
  namespace: Namespace,
): DatabaseProblem {
  return {
    code: 'late',
    what: `migration ${file.name} was never applied, or its row was deleted: the history continues to ${versionOf(applied)}`,
    command: migrationCommand(namespace, 'up --late'),
  }
}

function behindProblem({ released, applied, namespace }: Comparison): readonly DatabaseProblem[] {
  if (pendingMigrations(released, applied).length === 0) return []
  return [
    {
      code: 'behind',
      what: `${namespaceText(namespace)} is at version ${versionOf(applied)}, this release needs ${versionOf(released)}`,
      command: migrationCommand(namespace, 'up'),
    },
  ]
}

/** The namespace, for messages. */
export function namespaceText({ schema, prefix }: Pick<Namespace, 'schema' | 'prefix'>): string {
  return prefix === '' ? `schema "${schema}"` : `schema "${schema}" with prefix "${prefix}"`
}

export function appliedMigration(row: Row): AppliedMigration {
  const { release: by } = row
  return {
    id: Number(row['id']),
    name: String(row['name']),
    checksum: String(row['checksum']),
    compatibleFrom: Number(row['compatible_from']),
    appliedAt: Number(row['applied_at']),
    release: typeof by === 'string' ? by : null,
  }
}
