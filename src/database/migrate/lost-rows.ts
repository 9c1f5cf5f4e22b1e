import type { Migration } from '../migration-files.ts'
import type { Namespace } from '../namespace.ts'
import { expectedCatalogue, textOf } from '../verify/catalogue.ts'
import type { ExpectedObject, LiveCatalogue } from '../verify/catalogue.ts'
import { migrationCommand } from './migration-command.ts'
import { lateMigrations, pendingMigrations, versionOf } from './migration-history.ts'
import type { AppliedMigration, DatabaseProblem } from './migration-history.ts'

/**
 * Finds migrations that were applied but have no row in the history. Running them again would fail,
 * or undo a later one, so `migrate up` only restores their rows.
 *
 * A table, view or column proves that its migration ran. A new index does not, because it may be
 * built beforehand. Migrations that leave no proof are idempotent, and run again.
 */
export function findLostRows(
  live: LiveCatalogue,
  released: readonly Migration[],
  applied: readonly AppliedMigration[],
): readonly Migration[] {
  const expected = expectedCatalogue()
  const existing = new Set(live.objects.map(textOf))
  const exists = (object: ExpectedObject): boolean => existing.has(textOf(object))
  const isDropped = (index: string): boolean => live.objects.every(({ name }) => name !== index)

  function wasApplied(migration: Migration, version: number): boolean {
    const objects = expected.filter(({ since }) => since === migration.id)
    if (!objects.every(exists)) return false
    if (objects.some(({ what }) => what !== 'index' && what !== 'function')) return true
    if (namesIn(migration, DROPPED).some(isDropped)) return true
    const defined = new Set(namesIn(migration, DEFINED))
    return released
      .filter(({ id }) => id > migration.id && id <= version)
      .some((later) => namesIn(later, DEFINED).some((name) => defined.has(name)))
  }

  const pending = pendingMigrations(released, applied)
  const proven = pending.filter(
    (each) =>
      wasApplied(each, each.id) && expected.filter(({ since }) => since < each.id).every(exists),
  )
  const version = versionOf([...applied, ...proven])
  return [
    ...lateMigrations(released, applied).filter((each) => wasApplied(each, version)),
    ...pending.filter(({ id }) => id <= version),
  ]
}

export function lostRowProblem({ name }: Migration, namespace: Namespace): DatabaseProblem {
  return {
    code: 'forgotten',
    what: `migration ${name} was applied, but its row in the history is missing. It can be restored`,
    command: migrationCommand(namespace, 'up'),
  }
}

const DROPPED = /^drop index millrace\.([a-z_]+)/gm
const DEFINED = /^create (?:or replace )?(?:function|view) millrace\.([a-z_]+)/gm

function namesIn({ sql }: Migration, pattern: RegExp): readonly string[] {
  return Array.from(sql.matchAll(pattern), ([, name = '']) => name)
}
