import { expectedCatalogue, HISTORY, textOf } from '../verify/catalogue.ts'
import type { CatalogueObject, LiveCatalogue } from '../verify/catalogue.ts'
import { findDrift } from '../verify/drift.ts'
import { migrationCommand } from './migration-command.ts'
import { namespaceText } from './migration-history.ts'
import type { DatabaseProblem } from './migration-history.ts'
import type { Namespace } from '../namespace.ts'

/**
 * Tables of Millrace without a history of migrations. This happens when the table was emptied, or
 * when the database was restored from `pg_dump --schema-only`. The tables themselves show which
 * version created them, and `migrate up` writes the history again. It does so only if all objects
 * are as that version created them and none of a later version exists.
 */
export interface LostHistory {
  /** The version that created the tables. 0: there are none. Undefined: they match no version. */
  readonly version: number | undefined
  readonly problems: readonly DatabaseProblem[]
}

// Indexes that a later migration drops, with the migration that created them. The catalogue no
// longer has them, and they may be the only sign that their migration has run.
const DROPPED_LATER: ReadonlyMap<string, number> = new Map([['finished_dead', 7]])

export function inferHistory(live: LiveCatalogue, namespace: Namespace): LostHistory {
  const objects = live.objects.filter(isOutsideHistory)
  const expected = expectedCatalogue().filter(isOutsideHistory)
  const existing = new Set(objects.map(textOf))
  const newest = Math.max(...expected.map(({ since }) => since))
  const versions = Array.from({ length: newest + 1 }, (_each, version) => {
    const problems = findDrift(
      expected.filter(({ since }) => since <= version),
      objects,
      namespace,
    )
    const later = expected.filter((each) => each.since > version && existing.has(textOf(each)))
    return { version, problems, distance: problems.length + later.length }
  })
  // If several versions look the same, the first one counts. The later migrations then run once
  // more, and must be written so that this does no harm.
  const minVersion = Math.max(0, ...objects.map(({ name }) => DROPPED_LATER.get(name) ?? 0))
  const nearest = versions
    .slice(minVersion)
    .reduce((best, each) => (each.distance < best.distance ? each : best))
  if (nearest.distance > 0) return { version: undefined, problems: nearest.problems }
  const { version } = nearest
  return { version, problems: version === 0 ? [] : [lostHistoryProblem(version, namespace)] }
}

function lostHistoryProblem(version: number, namespace: Namespace): DatabaseProblem {
  return {
    code: 'forgotten',
    what: `${namespaceText(namespace)} has the tables of version ${version} but no migration history, as after pg_dump --schema-only. The history can be restored`,
    command: migrationCommand(namespace, 'up'),
  }
}

function isOutsideHistory({ name, definition }: CatalogueObject): boolean {
  const isHistoryObject = name === HISTORY || name.startsWith(`${HISTORY}.`)
  return !isHistoryObject && !definition.includes(` on ${HISTORY} using `)
}
