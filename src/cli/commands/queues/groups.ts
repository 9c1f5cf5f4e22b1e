import type { Command } from 'commander'
import type { Cursor } from '../../../index.ts'
import { warnIfIgnored } from '../../input/option-warnings.ts'
import { integerOption, queueArgument } from '../../input/values.ts'
import { groupTable } from '../../output/queue-text.ts'
import { runReadOnly } from '../../run-command.ts'
import { findQueue, warnOfUnknownQueue } from './find.ts'
import { ROWS_PER_TABLE } from '../../output/output.ts'

interface GroupsFlags {
  readonly limit: string
  readonly cursor?: string
  readonly all?: boolean
}

const MAX_LIMIT = 10_000

export function addGroupsCommand(parent: Command): void {
  parent
    .command('groups')
    .description('list the groups of a queue that have pending or running jobs, or settings')
    .argument('<queue>', '', queueArgument)
    .option('-n, --limit <number>', 'the maximum number of groups', '20')
    .option('--cursor <cursor>', 'continue from the cursor of the previous page')
    .option('--all', 'list all groups')
    .action((queue: string, flags: GroupsFlags, command: Command) => {
      const isAll = flags.all === true
      if (isAll) warnIfIgnored(command, 'limit', 'with --all')
      const limit = isAll
        ? ROWS_PER_TABLE
        : integerOption('--limit', flags.limit, { max: MAX_LIMIT, hint: 'Or pass --all.' })
      return runReadOnly(command, async (mill, { output }) => {
        const record = await findQueue(mill, queue)
        const perGroup = record?.limits?.effective.perGroup
        let cursor: Cursor | string | undefined = flags.cursor
        do {
          const { items, next } = await mill.queues.groups(queue, { limit, cursor }).page()
          if (items.length === 0 && record === undefined) warnOfUnknownQueue(queue)
          output.list(items, 'no groups', () => groupTable(items, perGroup))
          cursor = next ?? undefined
        } while (isAll && cursor !== undefined)
        if (cursor !== undefined) output.info(`more: --cursor ${cursor}`)
      })
    })
}
