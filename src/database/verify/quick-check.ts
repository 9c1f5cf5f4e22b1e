import { DatabaseError } from '../../errors.ts'
import { isDistributed } from '../citus/distributed/mark.ts'
import { HAS_CITUS } from '../citus/migration-sql.ts'
import type { Row } from '../database.ts'
import { encodingProblem } from '../encoding.ts'
import { appliedMigration, historyProblems, versionOf } from '../migrate/migration-history.ts'
import { IS_SUSPECT_BODY, migrationHistory } from '../migrate/migration-statements.ts'
import { SUSPECT_SEQUENCES } from '../migrate/repair-statements.ts'
import { releasedMigrations } from '../migration-files.ts'
import type { Namespace } from '../namespace.ts'
import { expectedCatalogue } from './catalogue.ts'
import type { LiveCatalogue } from './catalogue.ts'
import type { Inspection } from './check.ts'
import { findDrift } from './drift.ts'

// The start check in a single statement, which assumes that the tables exist. It only decides that
// all is well. In any other case `inspectDatabase` runs, and finds the problem (ADR 52).

/** A select list with the columns of `QuickFacts`. */
export const QUICK_FACTS: string = `
  current_setting('server_encoding') as encoding,
  current_database() as database,
  ${HAS_CITUS} as has_citus,
  array(select to_json(h) from (${migrationHistory.text}) h) as history,
  (select ${IS_SUSPECT_BODY} from pg_catalog.pg_proc
    where oid = to_regproc(format('%I.%I', $schema::text, $prefix::text || 'line_up_message'))) is true as is_renamed,
  exists (${SUSPECT_SEQUENCES}) as has_suspect_sequence`

export interface QuickFacts {
  readonly encoding: string
  readonly database: string
  readonly has_citus: boolean
  readonly history: readonly Row[]
  /** One function stands for all, because `startCheck: 'version'` does not read the catalogue. */
  readonly is_renamed: boolean
  readonly has_suspect_sequence: boolean
}

/** Undefined: there may be a problem. Without `live`, drift and privileges are not checked. */
export async function inspectQuickly(
  facts: QuickFacts,
  live: LiveCatalogue | undefined,
  namespace: Namespace,
): Promise<Inspection | undefined> {
  const released = await releasedMigrations()
  const applied = facts.history.map(appliedMigration)
  if (facts.is_renamed || facts.has_suspect_sequence || isDistributed(applied)) return undefined
  if (historyProblems(released, applied, namespace).length > 0) return undefined
  if (live !== undefined) {
    if (live.unreadable.length + live.restricted.length + live.suspectBodies.length > 0)
      return undefined
    // This release does not know what later migrations changed.
    const isKnownVersion = versionOf(applied) <= versionOf(released)
    if (isKnownVersion && findDrift(expectedCatalogue(), live.objects, namespace).length > 0)
      return undefined
  }
  return { released, applied, problems: [], warning: encodingProblem(facts) }
}

/** True if the statement failed because an object is missing, changed, forbidden or locked. */
export function isInconclusive(error: unknown): boolean {
  return error instanceof DatabaseError && !error.unsent && OBJECT_ERROR.test(error.sqlstate ?? '')
}

const OBJECT_ERROR = /^(?:0A|22|3F|40|42|55)/
