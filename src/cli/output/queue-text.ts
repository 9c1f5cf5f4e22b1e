import { intervalText } from '../../core/format/interval-text.ts'
import { checkDuration } from '../../core/time/duration.ts'
import type {
  CountedRate,
  GroupRecord,
  Limits,
  QueueBacklog,
  QueueDefaults,
  QueueLimits,
  QueueRecord,
  Rate,
} from '../../index.ts'
import { groupCell, table } from './output.ts'
import type { Cell } from './output.ts'
import { countText } from './stats-text.ts'

const LIMIT_COLUMNS = [
  'running',
  'rate',
  'per group',
  'override',
  'held until',
  'limited by',
  'drains at',
]

export interface ListedQueue extends QueueRecord {
  readonly backlog?: QueueBacklog
}

export function queueTable(queues: readonly ListedQueue[]): string {
  const rows = queues.map((each) => [
    each.queue,
    each.paused ? 'paused' : 'open',
    each.pausedSince,
    each.pausedBy,
    each.pausedWhy,
    each.defaults === null ? null : defaultsText(each.defaults),
    ...limitCells(each),
  ])
  const head = ['queue', 'state', 'paused since', 'by', 'why', 'defaults', ...LIMIT_COLUMNS]
  return table(head, rows, LIMIT_COLUMNS)
}

function limitCells({ limits, backlog }: ListedQueue): readonly Cell[] {
  if (limits === undefined) return LIMIT_COLUMNS.map(() => null)
  const { running, holding, effective, override, overrideBy, overrideWhy, heldUntil } = limits
  const decision = [overrideBy, overrideWhy].filter((each) => each !== null).join(': ')
  const overridden = limitsText(override)
  return [
    runningText(running, effective) +
      (holding === undefined ? '' : ` (${holding} waiting with a slot)`),
    allRatesText(effective),
    limitsText(effective.perGroup),
    overridden === null || decision === '' ? overridden : `${overridden} (${decision})`,
    heldUntil,
    backlog && bindingText(backlog),
    backlog?.drainsAt,
  ]
}

function bindingText({ limit: { type, group } }: QueueBacklog): string {
  return group === undefined ? type : `${type} of group ${groupCell(group)}`
}

/** `perGroup` has the limits of a group without an override. */
export function groupTable(groups: readonly GroupRecord[], perGroup: Limits | undefined): string {
  const rows = groups.map((each) => {
    const effective = { ...perGroup, ...each.override }
    return [
      groupCell(each.group),
      each.paused ? 'paused' : 'open',
      runningText(each.running, effective),
      countText(each.due),
      each.oldestDueAt,
      allRatesText(effective),
      limitsText(each.override ?? {}),
      each.heldUntil,
    ]
  })
  const head = ['group', 'state', 'running', 'due', 'due since', 'rate', 'override', 'held until']
  return table(head, rows, ['rate', 'override', 'held until'])
}

const MEMBERS: readonly (readonly [string, (limits: QueueLimits) => string | undefined])[] = [
  ['concurrency', ({ concurrency }) => concurrencyText(concurrency)],
  ['rate', ({ rate }) => rateText(rate)],
  ['rates', ({ rates }) => (rates === null ? 'none' : rates?.map(rateText).join(', '))],
  ['counts', ({ counts }) => counts],
  ['priority first', ({ turns }) => turns?.priorityFirst?.toString()],
  ['turns by', ({ turns }) => turns?.by],
]

/** A row for each limit: what applies, what would apply without the override, and the override. */
export function limitRows(
  prefix: string,
  base: QueueLimits = {},
  override: QueueLimits = {},
): readonly (readonly Cell[])[] {
  return MEMBERS.flatMap(([name, textOf]) => {
    const effective = textOf(override) ?? textOf({ concurrency: null, rate: null, ...base })
    return effective === undefined
      ? []
      : [[prefix + name, effective, textOf(base), textOf(override)]]
  })
}

/** `concurrency 5, rate 100/1m`. Null if no member is set. */
export function limitsText(limits: QueueLimits = {}): string | null {
  const parts = [
    ...MEMBERS.map(([name, textOf]) => [name, textOf(limits)]),
    ...MEMBERS.map(([name, textOf]) => [`group ${name}`, textOf(limits.perGroup ?? {})]),
  ].filter(([, text]) => text !== undefined)
  return parts.length === 0 ? null : parts.map((part) => part.join(' ')).join(', ')
}

export function defaultsText(defaults: QueueDefaults): string {
  return Object.keys(defaults).length === 0 ? 'no defaults' : JSON.stringify(defaults)
}

function runningText(running: number, { concurrency }: Limits): string {
  return typeof concurrency === 'number' ? `${running} of ${concurrency}` : String(running)
}

function concurrencyText(concurrency: Limits['concurrency']): string | undefined {
  return concurrency === null ? 'none' : concurrency?.toString()
}

function allRatesText({ rate, rates }: Limits): string | undefined {
  return rates ? [...(rate ? [rate] : []), ...rates].map(rateText).join(', ') : rateText(rate)
}

function rateText(rate: (Rate & Partial<CountedRate>) | null | undefined): string | undefined {
  if (rate === undefined) return undefined
  if (rate === null) return 'none'
  const { limit, per, burst, counts } = rate
  const period = typeof per === 'string' ? per : intervalText(checkDuration('per', per))
  return `${limit}${counts === undefined ? '' : ` ${counts}`}/${period}${burst === undefined ? '' : ` burst ${burst}`}`
}
