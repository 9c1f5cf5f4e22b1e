import type { ClientContext } from '../core/contracts/client-context.ts'
import type { DecisionOptions, Mill } from '../index.ts'
import type { Metrics } from '../metrics/index.ts'
import type { Viewer } from './access.ts'
import type { Looks, Seen } from './looks.ts'
import type { Numbers } from './numbers.ts'
import type { DashboardSettings } from './options.ts'
import type { Parameters } from './parameters.ts'
import type { Redaction } from './secrets/redaction.ts'

/** What all routes work with. */
export interface Board {
  readonly mill: Mill
  readonly settings: Omit<DashboardSettings<never>, 'access'>
  readonly context: ClientContext
  readonly looks: Looks
  readonly numbers: Numbers
  readonly redaction: Redaction
  readonly metrics: Metrics
}

/** A request that may be answered: access and origin were checked. */
export interface Call {
  readonly viewer: Viewer
  /** Whether this viewer sees inputs, results, carries, attachments, notes and keys. */
  readonly seesPayloads: boolean
  readonly parameters: Parameters
  /** The job in the path; empty for other routes. */
  readonly id: string
}

/**
 * A route of the JSON API. `look`: reads, and many may share the answer. `read`: reads for one viewer.
 * `change`: changes something, so it needs the level `operate`.
 */
export type Route =
  | { readonly does: 'look'; readonly answer: (call: Call, board: Board) => Promise<Seen> }
  | { readonly does: 'read' | 'change'; readonly answer: Answer }

export type Answer = (call: Call, board: Board) => Promise<object>

/** The routes of one page, by method and name: `GET overview`. A job id in the path is `<id>`. */
export type Routes = Readonly<Record<string, Route>>

/** Who makes a change, and why, for the record. */
export function saidBy({ viewer, parameters }: Call): DecisionOptions {
  return { by: viewer.by ?? undefined, why: parameters.text('why') }
}
