import type { Command } from 'commander'
import type { Mill, QueueDefaults, QueueRecord } from '../../index.ts'
import { DONE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { table } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import { runReading, runWithMill } from '../run-command.ts'
import { addSaidOptions, saidOf } from '../input/decision-options.ts'
import type { SaidFlags } from '../input/decision-options.ts'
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
    .action((_options: object, command: Command) => runReading(command, list))
  group
    .command('next')
    .description('list the due jobs of a queue in the order in which workers claim them')
    .argument('<queue>')
    .option('-n, --limit <number>', 'the maximum number of jobs', '20')
    .action((queue: string, given: { readonly limit: string }, command: Command) => {
      const limit = countOption('--limit', given.limit, 1)
      return runReading(command, async (mill, { output }) => {
        const jobs = await mill.queues.next(queue, { limit })
        if (output.isJson) for (const job of jobs) output.record(job)
        else output.text(jobs.length === 0 ? 'no job is due' : jobTable(jobs))
        return DONE
      })
    })
  addSaidOptions(group.command('pause'))
    .description('stop workers from claiming jobs from a queue; running jobs continue')
    .argument('<queue>')
    .action((queue: string, given: SaidFlags, command: Command) =>
      runWithMill(command, async (mill, { output }) => {
        const isKnown = (await findQueue(mill, queue)) !== undefined
        await mill.queues.pause(queue, saidOf(given))
        if (!isKnown)
          printWarning(
            `no waiting job or worker has the queue ${JSON.stringify(queue)}. "millrace queues list" shows the names.`,
          )
        return await printQueue(mill, output, queue)
      }),
    )
  addSaidOptions(group.command('resume'))
    .description('let workers claim jobs from a queue again')
    .argument('<queue>')
    .action((queue: string, given: SaidFlags, command: Command) =>
      runWithMill(command, async (mill, { output }) => {
        await mill.queues.resume(queue, saidOf(given))
        return await printQueue(mill, output, queue)
      }),
    )
  addSaidOptions(addRetryOptions(group.command('set')))
    .description('set defaults for new jobs of a queue; without options it removes them')
    .argument('<queue>')
    .option('--priority <0-9>', '0 is first; or high, normal, low')
    .option('--lease <duration>', 'how long a job stays leased to an unresponsive worker: 30s, 5m')
    .option('--timeout <duration>', 'how long a run may take')
    .option('--expires <duration>', 'expire jobs that have not started within this duration')
    .action(async (queue: string, given: SetFlags, command: Command) => {
      const defaults = defaultsOf(given)
      await runWithMill(command, async (mill, { output }) => {
        const previous = (await findQueue(mill, queue))?.defaults ?? null
        await mill.queues.set(queue, defaults, saidOf(given))
        if (previous !== null) output.remark(`replaced ${defaultsText(previous)}`)
        output.document({ queue, defaults }, () => `${queue} ${defaultsText(defaults)}`)
        return DONE
      })
    })
}

interface SetFlags extends SaidFlags, RetryFlags {
  readonly priority?: string
  readonly lease?: string
  readonly timeout?: string
  readonly expires?: string
}

async function list(mill: Mill, { output }: { readonly output: Output }): Promise<ExitCode> {
  const queues = await mill.queues.list()
  if (output.isJson) for (const each of queues) output.record(each)
  else output.text(queues.length === 0 ? 'no queues' : queueTable(queues))
  return DONE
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
  return DONE
}

const OPEN = {
  paused: false,
  pausedSince: null,
  pausedBy: null,
  pausedWhy: null,
  defaults: null,
} as const

function defaultsOf(given: SetFlags): QueueDefaults {
  const { priority, lease, timeout, expires } = given
  const retry = retryOption(given)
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
