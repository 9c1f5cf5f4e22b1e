import type { Command } from 'commander'
import type { DecisionOptions, Limits, Mill, QueueLimits } from '../../../index.ts'
import { addDecisionOptions, decisionFromFlags } from '../../input/decision-options.ts'
import type { DecisionFlags } from '../../input/decision-options.ts'
import { addLimitOptions, changesFromFlags } from '../../input/limit-options.ts'
import type { LimitChanges, LimitFlags } from '../../input/limit-options.ts'
import { printWarning } from '../../input/option-warnings.ts'
import { groupOption, queueArgument } from '../../input/values.ts'
import { table } from '../../output/output.ts'
import type { Output } from '../../output/output.ts'
import { limitRows, limitsText } from '../../output/queue-text.ts'
import { runReadOnly, runWithMill } from '../../run-command.ts'
import { findQueue, readGroup, warnIfIdle, warnOfUnknownQueue } from './find.ts'
import type { GroupName } from './find.ts'

interface Flags extends LimitFlags, DecisionFlags {
  readonly group?: string
  readonly reset?: boolean
}

interface Change extends LimitChanges {
  readonly isReset: boolean
  readonly decision: DecisionOptions
}

interface Context {
  readonly mill: Mill
  readonly output: Output
  /** Undefined: the command only shows the limits. */
  readonly change: Change | undefined
}

/**
 * `queues.limit` replaces the whole override. The command changes only the limits that it gets: during an
 * incident, lowering the concurrency must not remove a rate that someone has set before.
 */
export function addLimitCommand(parent: Command): void {
  addDecisionOptions(addLimitOptions(parent.command('limit')))
    .description('override the limits of a queue across all workers; without options, show them')
    .argument('<queue>', '', queueArgument)
    .option('--group <name>', 'the limits of this group, instead of the queue', groupOption)
    .option('--reset', 'remove the previous override')
    .addHelpText('after', HELP)
    .action((queue: string, flags: Flags, command: Command) => {
      const { group } = flags
      const change = changeOf(flags)
      const run = change === undefined ? runReadOnly : runWithMill
      return run(command, async (mill, { output }) => {
        const context = { mill, output, change }
        await (group === undefined
          ? limitQueue(queue, context)
          : limitGroup({ queue, group }, context))
      })
    })
}

const HELP = `
Limits that you do not pass stay as they are. Instead of a number or a rate, pass none for no limit, or default to
remove the override of that limit. An override lasts until you remove it, even across deploys.`

function changeOf(flags: Flags): Change | undefined {
  const { own, perGroup, turns } = changesFromFlags(flags)
  const isReset = flags.reset === true
  if (!isReset && Object.keys({ ...own, ...perGroup, ...turns }).length === 0) return undefined
  return { own, perGroup, turns, isReset, decision: decisionFromFlags(flags) }
}

async function limitQueue(queue: string, { mill, output, change }: Context): Promise<void> {
  let record = await findQueue(mill, queue)
  if (record === undefined) warnOfUnknownQueue(queue)
  if (change !== undefined) {
    const { override: earlier, effective: before } = record?.limits ?? {}
    const kept: QueueLimits | undefined = change.isReset ? undefined : earlier
    const perGroup = { ...kept?.perGroup, ...change.perGroup }
    const turns = { ...kept?.turns, ...change.turns }
    await mill.queues.limit(queue, { ...kept, ...change.own, perGroup, turns }, change.decision)
    warnOfLostBurst('--burst', before, change.own)
    warnOfLostBurst('--group-burst', before?.perGroup, change.perGroup)
    record = await findQueue(mill, queue)
  }
  const { declared = {}, override = {}, effective = {} } = record?.limits ?? {}
  output.document({ queue, effective, declared, override }, () =>
    table(
      ['limit', 'effective', 'declared', 'override'],
      [
        ...limitRows('', declared, override),
        ...limitRows('group ', declared.perGroup, override.perGroup),
      ],
    ),
  )
}

async function limitGroup(name: GroupName, { mill, output, change }: Context): Promise<void> {
  const { queue, group } = name
  const { perGroup = {}, ...ofQueue } = (await findQueue(mill, queue))?.limits?.effective ?? {}
  const record = await readGroup(mill, name)
  warnIfIdle(queue, record)
  let override: Limits = record.override ?? {}
  if (change !== undefined) {
    const before = { ...perGroup, ...override }
    override = without(undefined, { ...(!change.isReset && override), ...change.own })
    await mill.queues.limit(queue, override, { ...change.decision, group })
    warnOfLostBurst('--burst', before, change.own)
  }
  const effective = without(null, { ...perGroup, ...override })
  output.document({ queue, group, effective, perGroup, override }, () =>
    table(['limit', 'effective', 'per group', 'override'], limitRows('', perGroup, override)),
  )
  const shared = limitsText(ofQueue)
  if (shared !== null) output.info(`The limits of the whole queue apply too: ${shared}.`)
}

function without(value: null | undefined, limits: Limits): Limits {
  return Object.fromEntries(Object.entries(limits).filter(([, each]) => each !== value))
}

// The old burst is not kept, because it may be far too large for the new rate.
function warnOfLostBurst(option: string, before: Limits | undefined, { rate }: Limits): void {
  const burst = before?.rate?.burst
  if (burst === undefined || rate === undefined || rate === null || rate.burst !== undefined) return
  printWarning(
    `the previous rate had a burst of ${burst}, and the new one has none. To allow one, add ${option}.`,
  )
}
