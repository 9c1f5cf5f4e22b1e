import type { Command } from 'commander'
import type { Reschedule } from '../../../index.ts'
import { addChangeOptions, runChange } from './change-jobs.ts'
import type { ChangeFlags } from './change-jobs.ts'
import { durationOption, instantOption, priorityOption } from '../../input/values.ts'

export function addRescheduleCommand(group: Command): void {
  addChangeOptions(group.command('reschedule'))
    .description('change when pending jobs start, or their priority')
    .option('--at <time>', 'start at this time: 2030-01-31T12:00:00Z; a past time means now')
    .option('--delay <duration>', 'start after this time: 30s, 5m; 0s is now')
    .option('--priority <0-9>', '0 is first; or high, normal, low')
    .action((ids: readonly string[], given: RescheduleFlags, command: Command) => {
      const to = rescheduleOf(given)
      return runChange(
        command,
        { ids, given },
        {
          done: 'rescheduled',
          apply: (mill, which, options) => mill.jobs.reschedule(which, to, options),
        },
      )
    })
}

interface RescheduleFlags extends ChangeFlags {
  readonly at?: string
  readonly delay?: string
  readonly priority?: string
}

function rescheduleOf({ at, delay, priority }: RescheduleFlags): Reschedule {
  return {
    at: at === undefined ? undefined : instantOption('--at', at),
    delay: delay === undefined ? undefined : durationOption('--delay', delay),
    priority: priority === undefined ? undefined : priorityOption('--priority', priority),
  }
}
