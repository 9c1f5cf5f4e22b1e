import { createNamespace } from '../../../database/namespace.ts'
import { definedStatements, render } from '../../../database/statement.ts'
import { MILLRACE_STARTUP } from './protocol.ts'
import type { Message } from './protocol.ts'
import { statementsOf } from './writes.ts'
import type { Write } from './writes.ts'

/**
 * Who uses a connection. All but `application` belong to a Millrace client. A `transaction` runs a caller's SQL, and the
 * `notifier` only background work. A `lane` of any name may run both, because lanes borrow each other's connections.
 */
export type Owner = 'application' | 'transaction' | 'notifier' | 'lane'

// The writes that clients and workers start by themselves, by statement name. Any other write keeps its points.
const BACKGROUND_NAMES = [
  // Statistics and hints.
  /^(?:append_rollups|sum_\w+|sample_\w+|notify_events|relay_hints\w*|announce_\w+)$/,
  // Heartbeats.
  /^(?:renew_\w+|publish_kinds|(?:tell|forget)_worker|note_stall|(?:take|keep)_consumer)$/,
  // Polling.
  /^(?:claim_(?!handles)\w+|poll_\w+|offer_slots|move_postponed|sequence_events)$/,
  // Maintenance.
  /^(?:prune_(?!schedules)\w+|trim_journal|expire_jobs|recover_runs|take_turns|take_follow_ups)$/,
  /^(?:release_reruns|(?:check|release)_suspensions|notify_parents|wake_jobs|wake_again)$/,
]
const QUOTED_NAME = /(?:U&)?"[^"]*"/g
const shapesByText = new Map<string, readonly string[]>()

export function ownerOf({ bytes }: Message): Owner {
  const hasPurpose = (purpose: string) => bytes.includes(`${MILLRACE_STARTUP}${purpose}\0`)
  if (!bytes.includes(MILLRACE_STARTUP)) return 'application'
  if (hasPurpose('transaction')) return 'transaction'
  return hasPurpose('listen') || hasPurpose('wake-up proof') ? 'notifier' : 'lane'
}

/** The protocol does not always carry a statement's name, so this compares its SQL. */
export function isBackgroundWrite(owner: Owner, { sql }: Write): boolean {
  if (owner !== 'lane') return owner === 'notifier'
  const shape = shapeOf(sql)
  return definedStatements().some((statement) => {
    if (!BACKGROUND_NAMES.some((names) => names.test(statement.name))) return false
    const shapes =
      shapesByText.get(statement.text) ??
      statementsOf(render(statement, createNamespace())).map(shapeOf)
    shapesByText.set(statement.text, shapes)
    return shapes.includes(shape)
  })
}

/** The same for every schema and prefix. */
function shapeOf(sql: string): string {
  return sql.replaceAll(QUOTED_NAME, '""')
}
