import { POLICY_OPTIONS, storedOptionsOf } from '../../core/contracts/stored-options.ts'
import { optionTexts } from '../../core/format/option-texts.ts'
import type { OptionTexts } from '../../core/format/option-texts.ts'
import { ifPermitted, omittedOptions, unpublishedWarnings } from '../../dashboard/published-kind.ts'
import { InvalidOptionError } from '../../errors.ts'
import { defineJob, typed } from '../../index.ts'
import type { EnqueueOptions, JobKind, KindRecord, Mill } from '../../index.ts'
import { printWarning } from './option-warnings.ts'

export const DECLARED_HELP = 'apply all options that workers have published for the kind'

/** What `enqueue` or `schedules set` was asked for. */
export interface KindCall {
  readonly kind: string
  readonly options: EnqueueOptions
  readonly merge?: 'replace' | 'keep' | undefined
  readonly isDeclared: boolean
  readonly isSchedule?: boolean
}

const FLAGS: Readonly<Partial<Record<KindRecord['computed'][number], string>>> = {
  queue: '--queue',
  group: '--group',
  cost: '--cost',
  priority: '--priority',
  retry: '--failures or --crashes',
  timeout: '--timeout',
  expires: '--expires',
  keep: '--keep',
  dedup: '--dedup-key',
}
const USE_CODE = 'Use the kind from defineJob() in your code.'
const NO_SCHEDULED_MESSAGES = 'Schedule a job whose handler sends the message.'

export interface ResolvedKind {
  readonly kind: JobKind
  readonly record: KindRecord | null
  /** To print once the command has succeeded. */
  readonly warnings: readonly string[]
}

/** With `--declared`, throws unless the whole declaration can be applied. Without it, applies what the SQL function `enqueue` applies, and says what is left. */
export async function resolveKind(mill: Mill, call: KindCall): Promise<ResolvedKind> {
  const { kind: name, options, merge } = call
  const stored = storedOptionsOf<JobKind>(mill)
  if (call.isDeclared) {
    const record = await mill.kinds.get(name)
    checkDeclared(record, call)
    return { kind: await stored.constantKind(name, merge), record, warnings: [] }
  }
  const record = await ifPermitted(mill.kinds.get(name))
  if (record === null) {
    const kind = defineJob(name, { input: typed<unknown>(), merge })
    return { kind, record, warnings: await unpublishedWarnings(mill, name) }
  }
  checkPolicy(record, call)
  const kind = await stored.policyKind(name, merge, options.queue)
  const actual = stored.ofCall(kind, options)
  // A throttle or debounce would reject `due`, which this call may use.
  const { dedup } = options
  const comparable = {
    ...options,
    ...(typeof dedup === 'object' && { dedup: { ...dedup, due: undefined } }),
  }
  const declared = {
    ...stored.ofCall(await stored.constantKind(name, merge), comparable),
    ...Object.fromEntries(omittedOptions(record, options).map((option) => [option, 'computed'])),
    ...(needsMergeFunction(record, call) && { merge: 'function' }),
  }
  const paths = Object.keys({ ...declared, ...actual })
  const missing = differences(paths, [declared, actual], { ...options, merge })
  const cure = cureOf(record, call)
  const isOrdered =
    record.outbox !== null && (dedup !== undefined || record.computed.includes('dedup'))
  const warnings = [
    ...(isOrdered
      ? [`kind "${name}" is an outbox, and this command bypasses the order of its keys. ${cure}`]
      : []),
    ...(missing === ''
      ? []
      : [`kind "${name}" declares options that this command did not apply: ${missing}. ${cure}`]),
  ]
  return { kind, record, warnings }
}

interface Replacement {
  /** The id of the job, or the name of the schedule. */
  readonly name: string
  readonly before: OptionTexts | null
  readonly after: OptionTexts | null
  /** The options that the command line sets. Changing them is intended. */
  readonly passed: object
}

export function warnAboutDropped(
  call: KindCall & Pick<ResolvedKind, 'record'>,
  { name, before, after, passed }: Replacement,
): void {
  if (before === null || after === null) return
  const dropped = differences(Object.keys(before), [before, after], passed)
  if (dropped === '') return
  const subject = call.isSchedule === true ? `schedule "${name}"` : `job ${name}`
  const how = call.isDeclared || call.record === null ? 'their flags' : '--declared or their flags'
  printWarning(
    `replacing ${subject} of kind "${call.kind}" dropped these options: ${dropped}. To restore them, repeat the command with ${how}, or make the call from your code.`,
  )
}

function differences(
  paths: readonly string[],
  [expected, actual]: readonly [OptionTexts, OptionTexts],
  passed: object,
): string {
  const chosen = optionTexts(passed)
  return paths
    .filter((path) => expected[path] !== actual[path])
    .filter((path) => !(path in chosen || path.replace(/\..*/, '') in chosen))
    .map((path) => `${path} (${expected[path] ?? 'default'})`)
    .join(', ')
}

function checkDeclared(record: KindRecord | null, call: KindCall): void {
  const invalid = (text: string): Error => new InvalidOptionError('kind', call.kind, text)
  if (record === null)
    throw invalid(
      'no worker has published it. Check the name, start a worker that handles it, or leave out --declared.',
    )
  if (record.outbox !== null && call.isSchedule === true)
    throw invalid(
      `it is an outbox, and a schedule would bypass the order of its keys. ${NO_SCHEDULED_MESSAGES}`,
    )
  const omitted = [
    ...omittedOptions(record, call.options),
    ...(needsMergeFunction(record, call) ? ['merge'] : []),
  ]
  if (omitted.length > 0) throw computedError(call, omitted, cureOf(record, call))
}

function checkPolicy(record: KindRecord, call: KindCall): void {
  const computed = omittedOptions(record, call.options)
  const omitted = POLICY_OPTIONS.filter((option) => computed.includes(option))
  if (omitted.length > 0)
    throw computedError(call, omitted, flagsCure(omitted.map((option) => FLAGS[option])))
}

function computedError({ kind }: KindCall, options: readonly string[], cure: string): Error {
  const text = `it computes these options with functions that this command cannot call: ${options.join(', ')}. ${cure}`
  return new InvalidOptionError('kind', kind, text)
}

function needsMergeFunction(record: KindRecord, { merge, options: { dedup } }: KindCall): boolean {
  return record.merge === 'function' && merge === undefined && (record.dedup ?? dedup) !== undefined
}

function cureOf(record: KindRecord, call: KindCall): string {
  if (record.outbox !== null && call.isSchedule === true) return NO_SCHEDULED_MESSAGES
  return flagsCure([
    ...(call.isDeclared ? [] : ['--declared']),
    ...omittedOptions(record, call.options).map((option) =>
      option === 'keep' && call.isSchedule === true ? undefined : FLAGS[option],
    ),
    ...(needsMergeFunction(record, call) ? [call.isSchedule === true ? undefined : '--merge'] : []),
  ])
}

/** Undefined stands for an option without a flag. */
function flagsCure(flags: readonly (string | undefined)[]): string {
  return flags.includes(undefined) ? USE_CODE : `Pass ${flags.join(' and ')}.`
}
