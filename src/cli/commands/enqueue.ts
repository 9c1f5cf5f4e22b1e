import { Option } from 'commander'
import type { Command } from 'commander'
import { defineJob, typed } from '../../index.ts'
import type { DedupDue, EnqueueOptions, Mill } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { EXIT_OK } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { readJsonArgument } from '../input/json-input.ts'
import type { Output } from '../output/output.ts'
import { runWithMill } from '../run-command.ts'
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
    .option('-q, --queue <name>', 'the queue (default: default)')
    .option('--priority <0-9>', '0 runs first; or high, normal, low (default: normal)')
    .addOption(
      new Option('--delay <duration>', 'start it after this delay: 30s, 5m').conflicts('at'),
    )
    .option('--at <time>', 'start it at this time: 2030-01-31T12:00:00Z')
    .option('--expires <duration>', 'expire it if it has not started within this duration: 1h')
    .option('--timeout <duration>', 'how long a run may take (default: no limit)')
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
        'which due time a replaced job gets (default: earlier)',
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
      const job = { kind, input: await readJsonArgument(json), options, merge: flags.merge }
      await runWithMill(command, (mill, { output }) => enqueue(mill, output, job))
    })
}

const SCOPES = ['pending', 'live', 'record'] as const

type Arguments = readonly [
  kind: string,
  json: string | undefined,
  flags: EnqueueFlags,
  command: Command,
]

interface EnqueueFlags extends GroupFlags, RetryFlags {
  readonly queue?: string
  readonly priority?: string
  readonly delay?: string
  readonly at?: string
  readonly expires?: string
  readonly timeout?: string
  readonly id?: string
  readonly dedupKey?: string
  readonly dedupScope?: (typeof SCOPES)[number]
  readonly dedupDue?: DedupDue
  readonly merge?: 'replace' | 'keep'
}

interface NewJob {
  readonly kind: string
  readonly input: unknown
  readonly options: EnqueueOptions
  readonly merge: EnqueueFlags['merge']
}

async function enqueue(mill: Mill, output: Output, job: NewJob): Promise<ExitCode> {
  const kind = defineJob(job.kind, { input: typed<unknown>(), merge: job.merge })
  const result = await mill.enqueue(kind, job.input, job.options)
  output.document(result, () => `${result.id} ${result.outcome}`)
  return EXIT_OK
}

function enqueueOptions(flags: EnqueueFlags): EnqueueOptions {
  return {
    queue: flags.queue,
    group: flags.group,
    cost: flags.cost,
    priority:
      flags.priority === undefined ? undefined : priorityOption('--priority', flags.priority),
    expires: millisecondsOf('--expires', flags.expires),
    timeout: millisecondsOf('--timeout', flags.timeout),
    retry: retryOption(flags),
    id: flags.id,
    dedup: dedupOption(flags),
    ...(flags.at === undefined
      ? { delay: millisecondsOf('--delay', flags.delay) }
      : { at: instantOption('--at', flags.at) }),
  }
}

function dedupOption(flags: EnqueueFlags): EnqueueOptions['dedup'] {
  const { dedupKey: key, dedupScope: scope, dedupDue: due, merge } = flags
  if (key === undefined) {
    if ((scope ?? due ?? merge) === undefined) return undefined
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

function millisecondsOf(option: string, text: string | undefined): number | undefined {
  return text === undefined ? undefined : durationOption(option, text)
}
