import type { Command } from 'commander'
import type { Mill, QueueDefaults, QueueRecord } from '../../index.ts'
import { EXIT_OK } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { table } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import { runReadOnly, runWithMill } from '../run-command.ts'
import { addDecisionOptions, decisionFromFlags } from '../input/decision-options.ts'
import type { DecisionFlags } from '../input/decision-options.ts'
import { jobTable } from '../output/job-text.ts'
import { printWarning } from '../input/option-warnings.ts'
import {
  addRetryOptions,
  countOption,
  durationOption,
  priorityOption,
  retryOption,
} from '../input/values.ts'
import type { RetryFlags } from '../input/values.ts'

export function addQueuesCommands(program: Command): void {
  const group = program
    .command('queues')
    .description('inspect queues, pause them and set their defaults')
  group
    .command('list')
    .description('list queues with waiting jobs, with workers, or with settings')
    .action((_options: object, command: Command) => runReadOnly(command, list))
  group
    .command('next')
    .description('list the due jobs of a queue in the order in which workers claim them')
    .argument('<queue>')
    .option('-n, --limit <number>', 'the maximum number of jobs', '20')
    .action((queue: string, flags: { readonly limit: string }, command: Command) => {
      const limit = countOption('--limit', flags.limit, 1)
      return runReadOnly(command, async (mill, { output }) => {
        const jobs = await mill.queues.next(queue, { limit })
        if (output.isJson) for (const job of jobs) output.record(job)
        else output.text(jobs.length === 0 ? 'no job is due' : jobTable(jobs))
        return EXIT_OK
      })
    })
  addDecisionOptions(group.command('pause'))
    .description('stop workers from claiming jobs from a queue; running jobs continue')
    .argument('<queue>')
    .action((queue: string, flags: DecisionFlags, command: Command) =>
      runWithMill(command, async (mill, { output }) => {
        const isKnown = (await findQueue(mill, queue)) !== undefined
        await mill.queues.pause(queue, decisionFromFlags(flags))
        if (!isKnown)
          printWarning(
            `no waiting job or worker has the queue ${JSON.stringify(queue)}. "millrace queues list" shows the names.`,
          )
        return await printQueue(mill, output, queue)
      }),
    )
  addDecisionOptions(group.command('resume'))
    .description('let workers claim jobs from a queue again')
    .argument('<queue>')
    .action((queue: string, flags: DecisionFlags, command: Command) =>
      runWithMill(command, async (mill, { output }) => {
        await mill.queues.resume(queue, decisionFromFlags(flags))
        return await printQueue(mill, output, queue)
      }),
    )
  addDecisionOptions(addRetryOptions(group.command('set')))
    .description('set defaults for new jobs of a queue; without options it removes them')
    .argument('<queue>')
    .option('--priority <0-9>', '0 is first; or high, normal, low')
    .option('--lease <duration>', 'how long a job stays leased to an unresponsive worker: 30s, 5m')
    .option('--timeout <duration>', 'how long a run may take')
    .option('--expires <duration>', 'expire jobs that have not started within this duration')
    .action(async (queue: string, flags: SetFlags, command: Command) => {
      const defaults = defaultsOf(flags)
      await runWithMill(command, async (mill, { output }) => {
        const previous = (await findQueue(mill, queue))?.defaults ?? null
        await mill.queues.set(queue, defaults, decisionFromFlags(flags))
        if (previous !== null) output.info(`replaced ${defaultsText(previous)}`)
        output.document({ queue, defaults }, () => `${queue} ${defaultsText(defaults)}`)
        return EXIT_OK
      })
    })
}

interface SetFlags extends DecisionFlags, RetryFlags {
  readonly priority?: string
  readonly lease?: string
  readonly timeout?: string
  readonly expires?: string
}

async function list(mill: Mill, { output }: { readonly output: Output }): Promise<ExitCode> {
  const queues = await mill.queues.list()
  if (output.isJson) for (const each of queues) output.record(each)
  else output.text(queues.length === 0 ? 'no queues' : queueTable(queues))
  return EXIT_OK
}

function queueTable(queues: readonly QueueRecord[]): string {
  const rows = queues.map(({ queue, paused, pausedSince, pausedBy, pausedWhy, defaults }) => [
    queue,
    paused ? 'paused' : 'open',
    pausedSince,
    pausedBy,
    pausedWhy,
    defaults === null ? null : defaultsText(defaults),
  ])
  return table(['queue', 'state', 'paused since', 'by', 'why', 'defaults'], rows)
}

async function findQueue(mill: Mill, queue: string): Promise<QueueRecord | undefined> {
  return (await mill.queues.list()).find((each) => each.queue === queue)
}

async function printQueue(mill: Mill, output: Output, queue: string): Promise<ExitCode> {
  const record = (await findQueue(mill, queue)) ?? { queue, ...OPEN }
  output.document(record, () => `${queue} ${record.paused ? 'paused' : 'open'}`)
  return EXIT_OK
}

const OPEN = {
  paused: false,
  pausedSince: null,
  pausedBy: null,
  pausedWhy: null,
  defaults: null,
} as const

function defaultsOf(flags: SetFlags): QueueDefaults {
  const { priority, lease, timeout, expires } = flags
  const retry = retryOption(flags)
  return {
    ...(priority === undefined ? {} : { priority: priorityOption('--priority', priority) }),
    ...(retry === undefined ? {} : { retry }),
    ...(lease === undefined ? {} : { lease: durationOption('--lease', lease) }),
    ...(timeout === undefined ? {} : { timeout: durationOption('--timeout', timeout) }),
    ...(expires === undefined ? {} : { expires: durationOption('--expires', expires) }),
  }
}

function defaultsText(defaults: QueueDefaults): string {
  return Object.keys(defaults).length === 0 ? 'no defaults' : JSON.stringify(defaults)
}
