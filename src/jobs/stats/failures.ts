import { MAX_FAILURE_GROUPS } from '../../core/counts.ts'
import { hideQueryValuesInStack } from '../../core/query-errors.ts'
import { isWithoutMessage } from '../../core/contracts/without-message.ts'
import { checkBoolean, checkOptions } from '../../core/options.ts'
import type { Clock } from '../../core/time/clock.ts'
import { checkDuration } from '../../core/time/duration.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { JobKind } from '../define/kind.ts'
import { exactKey } from '../inspect/dead/error-key.ts'
import type { ErrorKey } from '../inspect/dead/error-key.ts'
import { failureGroups } from './failures-statements.ts'
import type { FailureRow } from './failures-statements.ts'
import { kindOption } from '../inspect/list/filter.ts'
import { dateOf, documentOf } from '../inspect/records.ts'

/** Options for `mill.jobs.failures`. */
export interface FailuresOptions {
  /** How far back to look. Default: `'1h'`. */
  last?: DurationInput | undefined
  /** Only failures of this kind. Default: all kinds. */
  kind?: JobKind | string | undefined
  /**
   * Groups a `StepFailedError` or `CallFailedError` under the error of its step or child job.
   * Default: `false`.
   */
  byCause?: boolean | undefined
}

/** Failures of one kind with the same error. */
export interface FailureGroup {
  readonly kind: string
  /** The key of the group. Pass it as the `error` filter to `dead`, `list`, `retry` and so on. */
  readonly error: ErrorKey
  /** Runs that failed, or were lost with their worker. */
  readonly runs: number
  /** Jobs that are dead after this error. */
  readonly dead: number
  /** Jobs that wait for their next run after this error. */
  readonly retrying: number
  readonly firstAt: Date
  readonly lastAt: Date
  /** The id of the most recent job with this error. */
  readonly example: string
  /** The line of code that threw it: the first stack frame outside Node.js and `node_modules`. */
  readonly frame: string | null
  /** The failed runs in 12 equal intervals, oldest first. */
  readonly trend: readonly number[]
}

/** The result of `mill.jobs.failures`: recent failures, grouped by kind and error. */
export interface Failures {
  /** The start of the period: `last` before now. */
  readonly from: Date
  /**
   * The time since which all failures were counted. It is later than `from` if there were too many
   * to read.
   */
  readonly until: Date
  /** Whether all failures since `from` were counted. */
  readonly isComplete: boolean
  /** The groups, most frequent first. At most 100. */
  readonly groups: readonly FailureGroup[]
}

const DEFAULT_PERIOD_MS = 3_600_000
const MAX_SCANNED_FAILURES = 5_000
const MAX_SEARCHED_FAILURES = 50_000

export async function readFailures(
  options: FailuresOptions,
  runner: Runner,
  clock: Clock,
): Promise<Failures> {
  checkOptions('failures()', options, ['last', 'kind', 'byCause'])
  const last = options.last === undefined ? DEFAULT_PERIOD_MS : checkDuration('last', options.last)
  const from = clock.now() - last
  const withoutMessage = isWithoutMessage(options)
  const rows = await runner.run(failureGroups, {
    after: instantText(from),
    kind: options.kind === undefined ? null : kindOption(options.kind),
    by_cause: checkBoolean('byCause', options.byCause ?? false),
    without_message: withoutMessage,
    bound: MAX_SCANNED_FAILURES,
    searched: options.kind === undefined ? MAX_SCANNED_FAILURES : MAX_SEARCHED_FAILURES,
    most: MAX_FAILURE_GROUPS,
  })
  const readUntil = rows[0]?.read_until ?? null
  return {
    from: new Date(from),
    until: new Date(readUntil ?? from),
    isComplete: readUntil === null,
    groups: rows
      .filter(isGroup)
      .map((row) => groupOf(withoutMessage ? { ...row, stack: null } : row)),
  }
}

type GroupRow = FailureRow & { readonly kind: string }

function isGroup(row: FailureRow): row is GroupRow {
  return row.kind !== null
}

function groupOf(row: GroupRow): FailureGroup {
  return {
    kind: row.kind,
    error: exactKey({
      name: row.name ?? '',
      message: row.message ?? '',
      status: row.status === '' ? null : Number(row.status),
      code: row.code,
      byCause: row.is_cause === true,
    }),
    runs: row.runs ?? 0,
    dead: row.dead ?? 0,
    retrying: row.retrying ?? 0,
    firstAt: dateOf(row.first_at),
    lastAt: dateOf(row.last_at),
    example: row.example ?? '',
    frame: ownFrame(row.stack && hideQueryValuesInStack(row.stack)),
    trend: documentOf<readonly number[]>(row.trend),
  }
}

/** The first line of a stack that is the application's own; null if there is none. */
export function ownFrame(stack: string | null): string | null {
  const line = stack?.split('\n').find((each) => FRAME.test(each) && !FOREIGN.test(each))
  return line?.trim() ?? null
}

// `at charge (file:///app/charge.js:88:11)`, `at /app/charge.js:88:11`
const FRAME = /^\s+at .*:\d+:\d+\)?\s*$/
const FOREIGN = /[\\/]node_modules[\\/]|\bnode:/
