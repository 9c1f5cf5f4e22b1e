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
 * A table, view or column proves that its migration ran, and so does a missing index or column that it drops.
 * A new index does not, because it may be built beforehand. Migrations that leave no proof are idempotent, and run again.
 */
export function findLostRows(
  live: LiveCatalogue,
  released: readonly Migration[],
  applied: readonly AppliedMigration[],
): readonly Migration[] {
  const expected = expectedCatalogue()
  const existing = new Set(live.objects.map(textOf))
  const exists = (object: ExpectedObject): boolean => existing.has(textOf(object))
  const isDropped = (object: string): boolean => live.objects.every(({ name }) => name !== object)

  function wasApplied(migration: Migration, version: number): boolean {
    const objects = expected.filter(({ since }) => since === migration.id)
    if (!objects.every(exists)) return false
    if (objects.some(({ what }) => what !== 'index' && what !== 'function')) return true
    const dropped = [DROPPED_INDEX, DROPPED_COLUMN].flatMap((each) => namesIn(migration, each))
    if (dropped.some(isDropped)) return true
    return released.some(
      (later) => later.id > migration.id && later.id <= version && supersedes(later, migration),
    )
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

/** Whether running `earlier` again would replace a definition of `later`, or name a function that it has dropped. */
function supersedes(later: Migration, earlier: Migration): boolean {
  const defined = new Set(namesIn(earlier, DEFINED))
  return (
    namesIn(later, DEFINED).some((name) => defined.has(name)) ||
    namesIn(later, DROPPED_FUNCTION).some((name) => namesIn(earlier, NAMED).includes(name))
  )
}

const DROPPED_INDEX = /^drop index millrace\.([a-z_]+)/gm
const DROPPED_COLUMN = /^alter table millrace\.([a-z_]+) drop column if exists ([a-z_]+)/gm
const DROPPED_FUNCTION = /^drop function if exists millrace\.([a-z_]+)/gm
const DEFINED = /^create (?:or replace )?(?:function|view) millrace\.([a-z_]+)/gm
const NAMED = /\bmillrace\.([a-z_]+)/g

/** A column is named `table.column`, as in the catalogue. */
function namesIn({ sql }: Migration, pattern: RegExp): readonly string[] {
  return Array.from(sql.matchAll(pattern), ([, ...parts]) => parts.join('.'))
}
