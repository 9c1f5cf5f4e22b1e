import { isDeepStrictEqual } from 'node:util'
import { encodeOptions, storedFields } from '../../core/job-options.ts'
import { groupOf, queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { chosenSettings } from '../define/chosen-options.ts'
import { pick, settingsOf, storedStamp } from '../define/computed-options.ts'
import type { Definition } from '../define/definition.ts'
import { HOOK_OPTIONS } from '../define/hooks.ts'
import { kindFrom } from '../define/kind.ts'
import { DEFAULT_PRIORITY, stampOptions } from '../define/options.ts'
import { decodePolicy, runsAtMostOnce } from '../define/policy.ts'
import type { KnownDefaults } from '../define/queue-defaults.ts'
import type { Settings } from '../define/stamped-options.ts'

// Decides what `jobs.applyOptions` stores for one job or schedule.

const APPLIED_OPTIONS = [
  'queue',
  'group',
  'cost',
  'retry',
  'timeout',
  'whenDead',
  'whenCancelled',
] as const

export type AppliedOption = (typeof APPLIED_OPTIONS)[number]

export function isApplied(option: string): boolean {
  return APPLIED_OPTIONS.some((each) => each === option)
}

/** Their fields in the stored options. All other fields are kept, including those of later releases. */
const APPLIED_FIELDS = new Set([
  'cost',
  'failures',
  'crashes',
  'backoff',
  'timeoutMs',
  ...HOOK_OPTIONS,
])

interface StoredOptions {
  readonly queue: StoredQueue
  readonly options: string | null
}

export interface OptionsPlan extends StoredOptions {
  /** Empty if the job is up to date. */
  readonly changes: readonly AppliedOption[]
  readonly keepsChosen: boolean
  readonly keepsAtMostOnce: boolean
  readonly becomesAtMostOnce: boolean
}

interface PlanContext {
  readonly definition: Definition
  readonly queues: KnownDefaults
  readonly isForced: boolean
}

const AT_MOST_ONCE: Settings = { failures: 1, crashes: 1 }

/** `computed` has the results of the kind's functions for the job's input. Throws `InvalidNameError`. */
export function planOptions(
  job: StoredOptions,
  computed: Settings,
  { definition, queues, isForced }: PlanContext,
): OptionsPlan {
  const current = settingsOf(storedStamp({ ...job, priority: DEFAULT_PRIORITY }))
  // Calls of release 0.2.0 and `enqueue_in_group` leave no mark, and a lost tenant could not be restored.
  const fallback = pick(
    current,
    ['group', 'cost'].filter((name) => !definition.derived.some(({ option }) => option === name)),
  )
  const chosen = pick(current, chosenSettings(job.options))

  function stampWith(kept: Settings): StoredOptions {
    const settings = { ...fallback, ...definition.settings, ...computed, ...kept }
    const kind = kindFrom({ ...definition, settings, derived: [] })
    const { queue, policyText } = stampOptions(kind, undefined, { options: {}, queues })
    return { queue, options: policyText }
  }

  const desired = stampWith(chosen)
  const keepsAtMostOnce = !isForced && isAtMostOnce(job) && !isAtMostOnce(desired)
  const target = keepsAtMostOnce ? stampWith({ ...chosen, ...AT_MOST_ONCE }) : desired
  return {
    queue: target.queue,
    options: replaceFields(job.options, target.options),
    changes: differences(job, target),
    keepsChosen: Object.keys(chosen).length > 0 && differences(desired, stampWith({})).length > 0,
    keepsAtMostOnce,
    becomesAtMostOnce: !isAtMostOnce(job) && isAtMostOnce(target),
  }
}

function isAtMostOnce({ options }: StoredOptions): boolean {
  return runsAtMostOnce(decodePolicy(options))
}

/** Compares values, because SQL functions store the same options as different text. */
function differences(a: StoredOptions, b: StoredOptions): readonly AppliedOption[] {
  const [before, after] = [valuesOf(a), valuesOf(b)]
  return APPLIED_OPTIONS.filter((option) => !isDeepStrictEqual(before[option], after[option]))
}

function valuesOf({ queue, options }: StoredOptions): Record<AppliedOption, unknown> {
  const { failures, crashes, backoff, timeoutMs } = decodePolicy(options)
  const { cost = 1, whenDead, whenCancelled } = storedFields(options)
  return {
    queue: queueOf(queue),
    group: groupOf(queue),
    cost,
    retry: [failures, crashes, backoff],
    timeout: timeoutMs,
    whenDead,
    whenCancelled,
  }
}

/** The kept fields come last and in their order, because some are found by their position in the text. */
function replaceFields(stored: string | null, stamped: string | null): string | null {
  const fields = [
    ...Object.entries(storedFields(stamped)).filter(
      ([name]) => APPLIED_FIELDS.has(name) || name === 'isWorkflow',
    ),
    ...Object.entries(storedFields(stored)).filter(([name]) => !APPLIED_FIELDS.has(name)),
  ]
  return encodeOptions(Object.fromEntries(fields))
}
