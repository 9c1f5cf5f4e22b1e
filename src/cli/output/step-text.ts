import { formatCount } from '../../core/format/quantities.ts'
import { messageLine } from '../../core/query-errors.ts'
import type { ExplainReport, FailedAttempt, JobStep, SuspendedReason } from '../../index.ts'
import { documentText } from './json-output.ts'
import { table } from './output.ts'
import type { Cell } from './output.ts'
import { ageText, countText } from './stats-text.ts'

export function stepTable(rows: readonly Cell[][]): string {
  return table(['started', 'step', 'type', 'outcome', 'took', 'details'], rows)
}

/** The recorded and running steps of a workflow. `hasEnded`: the job has ended, so it waits for none of them. */
export function stepRows(
  steps: readonly JobStep[],
  hasEnded: boolean,
  report?: Pick<ExplainReport, 'runningSteps' | 'at'>,
): Cell[][] {
  const running = new Map<string, Cell[]>()
  for (const { name, startedAt, attempt } of report?.runningSteps ?? []) {
    const step = steps.find((each) => each.name === name)
    const first = step?.failedAttempts?.[0]?.startedAt ?? step?.startedAt ?? startedAt
    const since = first < startedAt ? `; open since ${first.toISOString()}` : ''
    const took = tookText({ startedAt, finishedAt: report?.at ?? startedAt })
    running.set(name, [startedAt, name, 'step', 'running', took, `attempt ${attempt}${since}`])
  }
  const recorded = steps.flatMap((step) => {
    const isOpen = step.outcome === 'waiting'
    const outcome = hasEnded && isOpen ? 'left open' : step.outcome
    const row = [step.startedAt, step.name, step.type, outcome, tookText(step), detailsText(step)]
    const current = isOpen ? running.get(step.name) : undefined
    running.delete(step.name)
    return [...attemptRows(step), current ?? row]
  })
  return [...recorded, ...running.values()]
}

function attemptRows({ name, failedAttempts = [] }: JobStep): Cell[][] {
  return failedAttempts.map((each) => {
    const details = shorten(`${each.error.name}: ${headline(each.error.message)}`)
    return [each.startedAt, name, `attempt ${each.attempt}`, 'failed', tookText(each), details]
  })
}

/** The first line of a message. That of indented JSON says nothing, so its lines are joined. */
function headline(message: string): string {
  return /^[[{]\s/.test(message) ? message.replaceAll(/\s+/g, ' ') : messageLine(message.trim())
}

const MAX_LISTED_STEPS = 5

/** What a suspended job waits for, on one line. */
export function openStepsText({ steps, open }: SuspendedReason): string {
  const named = steps
    .slice(-MAX_LISTED_STEPS)
    .map(({ type, name, signals = [name] }) => `${type} "${signals.join('" or "')}"`)
  return named.join(', ') + (open > named.length ? ` and ${open - named.length} more` : '')
}

function tookText({
  startedAt,
  finishedAt,
}: JobStep | Pick<FailedAttempt, 'startedAt' | 'finishedAt'>): string | null {
  if (startedAt === null || finishedAt === null) return null
  const ms = Math.max(0, finishedAt.getTime() - startedAt.getTime())
  return ms < 10_000 ? `${ms} ms` : ageText(ms)
}

const MAX_DETAILS_LENGTH = 120

function detailsText({
  outcome,
  until,
  child,
  children,
  error,
  value,
  failures = 0,
  failedAttempts = [],
  signals,
}: JobStep): string | null {
  const isOpen = outcome === 'waiting'
  const failed = Math.max(failures, failedAttempts.length)
  const parts = [
    failed === 0 ? [] : `failed attempts: ${failed}`,
    isOpen && signals !== undefined ? `for ${signals.join(', ')}` : [],
    isOpen && until !== null ? `until ${until.toISOString()}` : [],
    isOpen && children !== null
      ? `${countText(children.unfinished)} of ${formatCount(children.started, 'job')} ${children.unfinished.value === 1 ? 'has' : 'have'} not ended`
      : [],
    child === null ? [] : `job ${child}`,
    error === null ? [] : headline(error.message),
    value === undefined ? [] : documentText(value),
  ]
  const text = parts.flat().join('; ')
  return text === '' ? null : shorten(text)
}

function shorten(text: string): string {
  return text.length > MAX_DETAILS_LENGTH ? `${text.slice(0, MAX_DETAILS_LENGTH)}…` : text
}
