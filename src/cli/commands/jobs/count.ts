import type { Command } from 'commander'
import { EXIT_OK } from '../../exit-code.ts'
import { addFilterOptions, filterFromFlags } from '../../input/job-filter.ts'
import type { FilterFlags } from '../../input/job-filter.ts'
import { countOption } from '../../input/values.ts'
import { runReadOnly } from '../../run-command.ts'

export function addCountCommand(group: Command): void {
  addFilterOptions(group.command('count'))
    .description('count jobs; a trailing + means more than --up-to')
    .option('--up-to <number>', 'stop counting at this number', '100000')
    .action((flags: FilterFlags & { readonly upTo: string }, command: Command) => {
      const filter = filterFromFlags(flags)
      const upTo = countOption('--up-to', flags.upTo, 1)
      return runReadOnly(command, async (mill, { output }) => {
        const count = await mill.jobs.count(filter, { upTo })
        output.document(count, () => `${count.value}${count.exact ? '' : '+'}`)
        return EXIT_OK
      })
    })
}
