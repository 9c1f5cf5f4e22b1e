import type { Command } from 'commander'
import type { QueueDefaults } from '../../../index.ts'
import { runReadOnly, runWithMill } from '../../run-command.ts'
import { addDecisionOptions, decisionFromFlags } from '../../input/decision-options.ts'
import type { DecisionFlags } from '../../input/decision-options.ts'
import { jobTable } from '../../output/job-text.ts'
import { defaultsText, queueTable } from '../../output/queue-text.ts'
import {
  addRetryOptions,
  countOption,
  durationOption,
  groupOption,
  priorityOption,
  retryOption,
} from '../../input/values.ts'
import type { RetryFlags } from '../../input/values.ts'
import { findQueue } from './find.ts'
import { listQueues } from './find.ts'
import { addGroupsCommand } from './groups.ts'
import { addLimitCommand } from './limit.ts'
import { addPauseCommands } from './pause.ts'

export function addQueuesCommands(program: Command): void {
  const group = program
    .command('queues')
    .description('inspect queues, pause and limit them, and set their defaults')
  group
    .command('list')
    .description('list queues with waiting jobs, with workers, or with settings, and their limits')
    .action((_options: object, command: Command) =>
      runReadOnly(command, async (mill, { output }) =>
        output.list(await listQueues(mill), 'no queues', queueTable),
      ),
    )
  group
    .command('next')
    .description('list the due jobs of a queue in the order in which workers claim them')
    .argument('<queue>')
    .option('-n, --limit <number>', 'the maximum number of jobs', '20')
    .option('--group <name>', 'only the jobs of this group', groupOption)
    .action((queue: string, flags: NextFlags, command: Command) => {
      const limit = countOption('--limit', flags.limit, 1)
      return runReadOnly(command, async (mill, { output }) => {
        const jobs = await mill.queues.next(queue, {
          limit,
          ...(flags.group !== undefined && { group: flags.group }),
        })
        output.list(jobs, 'no job is due', jobTable)
      })
    })
  addGroupsCommand(group)
  addPauseCommands(group)
  addLimitCommand(group)
  addDecisionOptions(addRetryOptions(group.command('set')))
    .description('set defaults for new jobs of a queue; without options it removes them')
    .argument('<queue>')
    .option('--priority <0-9>', '0 runs first; or high, normal, low')
    .option('--lease <duration>', 'how long a job stays leased to an unresponsive worker: 30s, 5m')
    .option('--timeout <duration>', 'how long a run may take')
    .option('--expires <duration>', 'expire jobs that have not started within this duration')
    .action(async (queue: string, flags: SetFlags, command: Command) => {
      const defaults = defaultsOf(flags)
      await runWithMill(command, async (mill, { output }) => {
        const previous = (await findQueue(mill, queue))?.defaults ?? null
        await mill.queues.set(queue, defaults, decisionFromFlags(flags))
        if (previous !== null) output.info(`replaced ${defaultsText(previous)}`)
        output.line({ queue, defaults }, () => `${queue} ${defaultsText(defaults)}`)
      })
    })
}

interface NextFlags {
  readonly limit: string
  readonly group?: string
}

interface SetFlags extends DecisionFlags, RetryFlags {
  readonly priority?: string
  readonly lease?: string
  readonly timeout?: string
  readonly expires?: string
}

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
