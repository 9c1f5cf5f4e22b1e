import { Option } from 'commander'
import type { Command } from 'commander'
import { defineJob, typed } from '../../index.ts'
import type { EnqueueOptions, Mill } from '../../index.ts'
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
    .option('--priority <0-9>', '0 is first; or high, normal, low (default: normal)')
    .addOption(
      new Option('--delay <duration>', 'start it after this delay: 30s, 5m').conflicts('at'),
    )
    .option('--at <time>', 'start it at this time: 2030-01-31T12:00:00Z')
    .option('--expires <duration>', 'expire it if it has not started within this duration: 1h')
    .option('--timeout <duration>', 'how long a run may take (default: no limit)')
    .option('--id <ulid>', 'your own id; enqueueing the same id again has no effect')
    .action(async (...[kind, json, flags, command]: Arguments) => {
      const job = { kind, input: await readJsonArgument(json), options: enqueueOptions(flags) }
      await runWithMill(command, (mill, { output }) => enqueue(mill, output, job))
    })
}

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
}

interface NewJob {
  readonly kind: string
  readonly input: unknown
  readonly options: EnqueueOptions
}

async function enqueue(mill: Mill, output: Output, job: NewJob): Promise<ExitCode> {
  const kind = defineJob(job.kind, { input: typed<unknown>() })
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
    ...(flags.at === undefined
      ? { delay: millisecondsOf('--delay', flags.delay) }
      : { at: instantOption('--at', flags.at) }),
  }
}

function millisecondsOf(option: string, text: string | undefined): number | undefined {
  return text === undefined ? undefined : durationOption(option, text)
}
