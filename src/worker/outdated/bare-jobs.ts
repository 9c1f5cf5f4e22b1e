import { POLICY_OPTIONS } from '../../core/contracts/stored-options.ts'
import { storedFields } from '../../core/job-options.ts'
import { hasGroup, queueOf } from '../../core/stored-queue.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { storedStamp, unmetOptions } from '../../jobs/define/computed-options.ts'
import { dedupKeyOf } from '../../jobs/define/dedup-options.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import { HOOK_OPTIONS } from '../../jobs/define/hooks.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { DEFAULT_PRIORITY, DEFAULT_QUEUE, derivedFrom } from '../../jobs/define/options.ts'
import { PLAIN_OPTIONS } from '../../jobs/define/policy.ts'
import { SETTINGS_OF } from '../../jobs/define/stamped-options.ts'
import { outboxRuleOf } from '../../outbox/outbox.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import { checkBareJob } from './bare-job-statements.ts'
import { sampled } from './sampled.ts'

// The SQL function `enqueue` writes a bare job: one without dedup key and expiry, which stores at most the retry,
// timeout, lease and hooks of its kind. This reports the other options that the kind declares and the job lacks.

export type BareJobCheck = (row: ClaimedRow, input: unknown) => void

const BARE_FIELDS = new Set<string>([
  ...POLICY_OPTIONS.flatMap((option) => SETTINGS_OF[option]),
  ...HOOK_OPTIONS,
  'isWorkflow',
])

// A claim does not return the expiry, so every job of a kind with only that option looks bare.
const READ_INTERVAL_MS = 60_000

/** Calls `onMissing` at most once. Undefined if the kind declares only defaults. */
export function createBareJobCheck(
  kind: JobKind,
  executor: Executor,
  onMissing: (job: string, options: readonly string[]) => void,
): BareJobCheck | undefined {
  // Null options mean ten failures, so they meet a declared `failures: 10`, and plain options do not.
  const beyondNull = declaredOptions(kind, null)
  const beyondPlain = declaredOptions(kind, PLAIN_OPTIONS)
  if (beyondNull.length + beyondPlain.length === 0) return undefined
  const nextReadAt = new Map<string, number>()
  let hasReported = false

  async function confirm(id: string, suspected: readonly string[]): Promise<void> {
    // On this lane the read precedes the settlement, which deletes the lease. If it fails, a later job is checked.
    const [job] = await executor
      .lane('settle')
      .run(checkBareJob, { id })
      .catch(() => [])
    if (job === undefined || hasReported) return
    const missing = suspected.filter((option) => option !== 'expires' || job.lacks_expiry)
    hasReported = missing.length > 0
    if (hasReported) onMissing(id, missing)
  }

  return (row, input) => {
    const declared = row.options === PLAIN_OPTIONS ? beyondPlain : beyondNull
    if (hasReported || declared.length === 0) return
    if (row.dedup_key !== null || row.run > 1 || !hasBareOptions(row)) return
    let suspected: string | undefined
    for (const { option, appliesTo } of declared) {
      if (hasDefault(row, option) && appliesTo(input))
        suspected = suspected === undefined ? option : `${suspected} ${option}`
    }
    if (suspected === undefined) return
    const now = executor.clock.elapsed()
    if (now < (nextReadAt.get(suspected) ?? now)) return
    nextReadAt.set(suspected, now + READ_INTERVAL_MS)
    void confirm(row.job_id, suspected.split(' '))
  }
}

interface DeclaredOption {
  readonly option: string
  /** Whether it differs from the default for this input. */
  readonly appliesTo: (input: unknown) => boolean
}

/** What the kind declares beyond these stored options. */
function declaredOptions(kind: JobKind, options: string | null): readonly DeclaredOption[] {
  const bare = storedStamp({ queue: DEFAULT_QUEUE, priority: DEFAULT_PRIORITY, options })
  const definition = definitionOf(kind)
  const { settings, derived } = definition
  // A worker gives a message its key.
  const dedup = outboxRuleOf(kind) === undefined ? definition.dedup : null
  const declared = [
    ...unmetOptions(bare, settings).map((option) => ({ option, appliesTo: () => true })),
    ...derived.map((each) => ({
      option: each.option,
      appliesTo: sampled(
        (input) =>
          unmetOptions(bare, derivedFrom({ ...definition, derived: [each] }, input)).length > 0,
      ),
    })),
    ...(dedup === null
      ? []
      : [{ option: 'dedup', appliesTo: sampled((input) => dedupKeyOf(dedup, input) !== null) }]),
  ]
  // The timeout is a safeguard, and the handler may have its own.
  return declared.filter(({ option }) => option !== 'timeout')
}

function hasBareOptions({ options }: ClaimedRow): boolean {
  return (
    options === PLAIN_OPTIONS ||
    Object.keys(storedFields(options)).every((field) => BARE_FIELDS.has(field))
  )
}

/** Another queue, group or priority was an argument of the call. */
function hasDefault({ queue, priority, options }: ClaimedRow, option: string): boolean {
  // A job lacks these only if it was enqueued before the kind was published with them.
  if (option === 'retry' || option === 'lease') return options === null || options === PLAIN_OPTIONS
  if (option === 'queue') return queueOf(queue) === DEFAULT_QUEUE
  if (option === 'group') return !hasGroup(queue)
  return option !== 'priority' || priority === DEFAULT_PRIORITY
}
