import type { Command } from 'commander'
import type { Mill, ScheduleRecord } from '../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { groupCell, table } from '../output/output.ts'
import type { Output } from '../output/output.ts'
import { intervalText } from '../../core/format/interval-text.ts'
import { runReadOnly, runWithMill } from '../run-command.ts'
import { addDecisionOptions, decisionFromFlags } from '../input/decision-options.ts'
import type { DecisionFlags } from '../input/decision-options.ts'
import { countOption } from '../input/values.ts'
import { addSetCommand, nextText } from './set-schedule.ts'

export function addSchedulesCommands(program: Command): void {
  const group = program.command('schedules').description('inspect and change schedules')
  addReadCommands(group)
  addSetCommand(group)
  addWriteCommands(group)
  addDecisionOptions(group.command('run'))
    .description('enqueue the job of a schedule now, even if it is paused')
    .argument('<schedule>')
    .action((name: string, flags: DecisionFlags, command: Command) =>
      runWithMill(command, async (mill, { output }) => {
        const result = await mill.schedules.runNow(name, decisionFromFlags(flags))
        output.document(result, () => `${result.id} ${result.outcome}`)
      }),
    )
}

function addReadCommands(group: Command): void {
  group
    .command('list')
    .description('list schedules with their next and last fire times')
    .option('--search <text>', 'only schedules whose name or kind contains this text')
    .option('-n, --limit <number>', 'the maximum number of schedules (default: all)')
    .action(async (flags: { search?: string; limit?: string }, command: Command) => {
      const limit = flags.limit === undefined ? Infinity : countOption('--limit', flags.limit, 1)
      await runReadOnly(command, async (mill, { output }) => {
        const schedules: ScheduleRecord[] = []
        for await (const schedule of mill.schedules.search({ text: flags.search })) {
          schedules.push(schedule)
          if (schedules.length === limit) break
        }
        output.list(schedules, 'no schedules', scheduleTable)
      })
    })
  group
    .command('next')
    .description('show the next fire times of a schedule, even if it is paused')
    .argument('<schedule>')
    .option('--count <number>', 'the number of fire times', '5')
    .action(async (name: string, flags: { readonly count: string }, command: Command) => {
      const count = countOption('--count', flags.count, 1)
      await runReadOnly(command, async (mill, { output }) => {
        const next = await mill.schedules.next(name, count)
        output.document({ name, next }, () => next.map((at) => at.toISOString()).join('\n'))
      })
    })
}

function addWriteCommands(group: Command): void {
  for (const verb of ['pause', 'resume'] as const) {
    addDecisionOptions(group.command(verb))
      .description(DESCRIPTIONS[verb])
      .argument('<schedule>')
      .action((name: string, flags: DecisionFlags, command: Command) =>
        runWithMill(command, async (mill, { output }) => {
          await mill.schedules[verb](name, decisionFromFlags(flags))
          return await printSchedule(mill, output, name)
        }),
      )
  }
  addDecisionOptions(group.command('remove'))
    .description('remove a schedule; its jobs stay')
    .argument('<schedule>')
    .action((name: string, flags: DecisionFlags, command: Command) =>
      runWithMill(command, async (mill, { output }) => {
        const removed = await mill.schedules.remove(name, decisionFromFlags(flags))
        output.line({ name, removed }, () => `${name} ${removed ? 'removed' : 'does not exist'}`)
        return removed ? EXIT_OK : EXIT_NEGATIVE
      }),
    )
}

const DESCRIPTIONS = {
  pause: 'pause a schedule',
  resume: 'resume a schedule from its next fire time',
} as const

function scheduleTable(schedules: readonly ScheduleRecord[]): string {
  const rows = schedules.map((each) => [
    each.name,
    each.kind,
    groupCell(each.group),
    timingText(each),
    each.nextFireAt ?? (each.ended ? 'ended' : 'paused'),
    each.lastFireAt,
    each.lastJobId,
    each.pausedBy,
    each.pausedWhy,
  ])
  const pause = ['paused by', 'why']
  const head = ['schedule', 'kind', 'group', 'when', 'next', 'last', 'last job', ...pause]
  return table(head, rows, ['group', ...pause])
}

function timingText({ cron, everyMs, timezone }: ScheduleRecord): string {
  return cron === null ? `every ${intervalText(everyMs ?? 0)}` : `${cron} ${timezone}`
}

async function printSchedule(mill: Mill, output: Output, name: string): Promise<ExitCode> {
  const found = await mill.schedules.overview([name])
  const [record] = found.map(
    ({ next: _next, timesLeft: _timesLeft, lastJob: _lastJob, ...fields }) => fields,
  )
  output.line(record ?? null, () =>
    record === undefined ? `there is no schedule ${name}` : nextText(record),
  )
  return record === undefined ? EXIT_NEGATIVE : EXIT_OK
}
