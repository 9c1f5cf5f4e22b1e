import { Option } from 'commander'
import type { Command } from 'commander'
import { storedOptionsOf } from '../../core/contracts/stored-options.ts'
import { ifPermitted, sendMessage } from '../../dashboard/published-kind.ts'
import type {
  DedupDue,
  Duration,
  EnqueueOptions,
  EnqueueResult,
  JobKind,
  Mill,
} from '../../index.ts'
import { refusalCodeOf } from '../../core/refusal.ts'
import { InvalidOptionError } from '../../errors.ts'
import { DECLARED_HELP, resolveKind, warnAboutDropped } from '../input/declared.ts'
import { printWarning } from '../input/option-warnings.ts'
import type { KindCall } from '../input/declared.ts'
import { runWithJson } from '../run-command.ts'
import {
  addGroupOptions,
  addRetryOptions,
  durationOption,
  instantOption,
  priorityOption,
  retryOption,
} from '../input/values.ts'
import type { GroupFlags, RetryFlags } from '../input/values.ts'

export function addEnqueueCommand(program: Command): void {
  addGroupOptions(addRetryOptions(program.command('enqueue')))
    .description('enqueue a job')
    .argument('<kind>', 'the kind of job')
    .argument('[json]', 'its input; - reads it from standard input')
    .option('--declared', DECLARED_HELP)
    .option('-q, --queue <name>', 'the queue (default: default)')
    .option('--priority <0-9>', '0 runs first; or high, normal, low (default: normal)')
    .addOption(
      new Option('--delay <duration>', 'start it after this delay: 30s, 5m').conflicts('at'),
    )
    .option('--at <time>', 'start it at this time: 2030-01-31T12:00:00Z')
    .option('--expires <duration>', 'expire it if it has not started within this duration: 1h')
    .option('--timeout <duration>', 'how long a run may take (default: that of the kind)')
    .option('--keep <duration>', 'how long its record stays once it has completed: 90d, or forever')
    .option('--id <ulid>', 'your own id; enqueueing the same id again has no effect')
    .option('--dedup-key <key>', 'deduplicate against other jobs of the kind with this key')
    .addOption(
      new Option(
        '--dedup-scope <scope>',
        'which jobs count as duplicates (default: pending)',
      ).choices(SCOPES),
    )
    .addOption(
      new Option(
        '--dedup-due <due>',
        'which due time a replaced job gets; required with --at (default: earlier)',
      ).choices(['earlier', 'new']),
    )
    .addOption(
      new Option(
        '--merge <strategy>',
        'what happens to the waiting job with this key (default: replace)',
      ).choices(['replace', 'keep']),
    )
    .action(async (...[kind, json, flags, command]: Arguments) => {
      const options = enqueueOptions(flags)
      await runWithJson(command, json, async (mill, input, { output }) => {
        const job = {
          kind,
          input,
          options,
          merge: flags.merge,
          isDeclared: flags.declared === true,
        }
        const result = await enqueue(mill, job, flags)
        output.document(result, () => `${result.id} ${result.outcome}`)
      })
    })
}

const SCOPES = ['pending', 'live', 'record'] as const

type Arguments = readonly [
  kind: string,
  json: string | undefined,
  flags: EnqueueFlags,
  command: Command,
]

export interface EnqueueFlags extends GroupFlags, RetryFlags {
  readonly declared?: boolean
  readonly queue?: string
  readonly priority?: string
  readonly delay?: string
  readonly at?: string
  readonly expires?: string
  readonly timeout?: string
  readonly keep?: string
  readonly id?: string
  readonly dedupKey?: string
  readonly dedupScope?: (typeof SCOPES)[number]
  readonly dedupDue?: DedupDue
  readonly merge?: 'replace' | 'keep'
}

interface NewJob extends KindCall {
  readonly input: unknown
}

async function enqueue(mill: Mill, job: NewJob, flags: EnqueueFlags): Promise<EnqueueResult> {
  const { kind, record, warnings } = await resolveKind(mill, job)
  if (job.isDeclared && record?.outbox) {
    checkMessageFlags(job.kind, flags)
    return sendMessage(mill, record, job)
  }
  const stored = storedOptionsOf<JobKind>(mill)
  const key = stored.ofCall(kind, job.options)['dedup.key']
  const waiting = key === undefined ? null : await ifPermitted(findWaitingJob(mill, job.kind, key))
  const before = waiting === null ? null : await ifPermitted(stored.ofJob(waiting))
  const result = await mill.enqueue(kind, job.input, job.options).catch(nameMissingFlag)
  for (const warning of warnings) printWarning(warning)
  if (result.outcome === 'replaced' && result.id === waiting) {
    // The job is replaced, so the command must not fail any more.
    const after = await stored.ofJob(waiting).catch(() => null)
    warnAboutDropped({ ...job, record }, { name: waiting, before, after, passed: job.options })
  }
  return result
}

function nameMissingFlag(error: unknown): never {
  if (refusalCodeOf(error) === 'missing-keep') {
    const fix =
      "a key with the scope record ends when its job's record is deleted. How late can a duplicate come? Pass that period, such as 90d or forever, or --declared if the kind names it."
    throw new InvalidOptionError('--keep', undefined, fix)
  }
  if (refusalCodeOf(error) !== 'missing-due') throw error
  const fix =
    'a waiting job with the same key would get this input, so --at needs it. With earlier, the job keeps the earlier of the two times, and this input may run before --at. With new, it moves to --at, even if it is due now.'
  throw new InvalidOptionError('--dedup-due', undefined, fix)
}

async function findWaitingJob(mill: Mill, kind: string, dedupKey: string): Promise<string | null> {
  const jobs = mill.jobs.list({ kind, dedupKey, state: 'pending' }, { bodies: false, limit: 1 })
  return (await jobs.page()).items[0]?.id ?? null
}

function checkMessageFlags(
  kind: string,
  { at, expires, dedupScope, dedupDue, merge }: EnqueueFlags,
): void {
  const flags = { at, expires, 'dedup-scope': dedupScope, 'dedup-due': dedupDue, merge }
  for (const [flag, value] of Object.entries(flags)) {
    if (value === undefined) continue
    const fix = `"${kind}" is an outbox, whose messages do not have this option. ${flag === 'at' ? 'Use --delay.' : 'Remove it.'}`
    throw new InvalidOptionError(`--${flag}`, value, fix)
  }
}

export function enqueueOptions(flags: EnqueueFlags): EnqueueOptions {
  return {
    queue: flags.queue,
    group: flags.group,
    cost: flags.cost,
    priority:
      flags.priority === undefined ? undefined : priorityOption('--priority', flags.priority),
    expires: optionalDuration('--expires', flags.expires),
    timeout: optionalDuration('--timeout', flags.timeout),
    retry: retryOption(flags),
    keep: keepOption(flags.keep),
    id: flags.id,
    dedup: dedupOption(flags),
    ...(flags.at === undefined
      ? { delay: optionalDuration('--delay', flags.delay) }
      : { at: instantOption('--at', flags.at) }),
  }
}

function dedupOption(flags: EnqueueFlags): EnqueueOptions['dedup'] {
  const { dedupKey: key, dedupScope: scope, dedupDue: due, merge } = flags
  if (key === undefined) {
    if ((scope ?? due ?? merge) === undefined) return undefined
    // The kind may declare the key.
    if (flags.declared === true && (scope ?? merge) === undefined) return { due }
    const fix = '--dedup-scope, --dedup-due and --merge need a key. Pass one.'
    throw new InvalidOptionError('--dedup-key', key, fix)
  }
  if (key === '') {
    const fix = 'it is empty, perhaps because a variable is. Pass a key, or leave the option out.'
    throw new InvalidOptionError('--dedup-key', key, fix)
  }
  if (scope !== 'record' && merge !== 'keep') return { key, scope, due }
  const fix = `${scope === 'record' ? '--dedup-scope record' : '--merge keep'} never changes the existing job. Remove one of the two.`
  if (due !== undefined) throw new InvalidOptionError('--dedup-due', due, fix)
  if (merge === 'replace') throw new InvalidOptionError('--merge', merge, fix)
  return { key, scope }
}

function keepOption(text: string | undefined): EnqueueOptions['keep'] {
  if (text === undefined) return undefined
  return { completed: text === 'forever' ? text : durationOption('--keep', text) }
}

function optionalDuration(option: string, text: string | undefined): Duration | undefined {
  return text === undefined ? undefined : durationOption(option, text)
}
