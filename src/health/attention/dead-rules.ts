import { ofRule } from '../../core/finding-rules.ts'
import { sum } from '../../core/numbers.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import type { Finding } from '../finding.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import type { Facts } from './facts.ts'
import { timeFlag } from '../command.ts'
import { MAX_NAMED_JOBS } from './dead-statements.ts'
import type { DeadJobsRow } from './dead-statements.ts'

export interface LostOption {
  /** False if lost runs have a finding of their own. */
  readonly countsLost: boolean
}

/** Jobs that died within a day and are still dead. It reads the jobs themselves: a killed worker loses its counts. */
export function deadJobs(facts: Facts, { countsLost }: LostOption): readonly Finding[] {
  const { now, command } = facts
  const failing = new Set(facts.failedSchedules.map(({ schedule }) => schedule))
  // A later success of its schedule has made up for a dead job.
  const open = facts.dead.filter(
    (row) =>
      !row.is_expected &&
      !row.is_acknowledged &&
      (row.schedule === null || failing.has(row.schedule)) &&
      (countsLost || !row.is_lost),
  )
  const kinds = new Set(open.map(({ kind }) => kind))
  // The retry of a dead workflow retries its children too.
  const rows = open.filter(({ dead_parent_kind: parent }) => parent === null || !kinds.has(parent))
  const shown = rows.length === 0 ? open : rows
  return shown.flatMap((newest) => {
    const { kind, job_id: job, last_at: last, has_more: hasMore } = newest
    const own = shown.filter((each) => each.kind === kind)
    if (newest !== own[0]) return []
    const jobs = sum(own.map((each) => each.jobs))
    const since = Math.min(...own.map((each) => each.first_at))
    const ofKind = flag('--kind', kind)
    return {
      ...ofRule('jobs-died'),
      level: 'warning',
      subject: kind,
      job,
      message:
        jobs === 1 && !hasMore
          ? `1 job died ${formatAge(now - last)} ago.`
          : `${formatCount({ value: jobs, exact: !hasMore }, 'job')} died within a day, the last ${formatAge(now - last)} ago.`,
      cure: `To see the errors: ${command(`jobs failures ${ofKind} --last 1d`)}. ${retryCure(facts, kind, own)}. If they need no retry: ${command(`jobs acknowledge ${select(kind, own, []).filter}`)}`,
      since: new Date(since),
    } as const
  })
}

type Rows = readonly DeadJobsRow[]

/** Replaces a retry by filter, which could repeat a payment. */
export function atMostOnceCure({ command }: Facts, filter: string): string {
  return `At-most-once jobs are among the dead jobs or their children, and a retry could repeat their effect. Check for each whether its work was done: ${command(`jobs list ${filter}`)}. Only if it was not: ${command('jobs retry', [], '<id>')}`
}

/** Precedes a retry by id, which also repeats at-most-once steps and children. */
export const AT_MOST_ONCE_CAUTION =
  'If any of its work must happen at most once, first check whether that was done.'

function retryCure(facts: Facts, kind: string, reported: Rows): string {
  if (reported.some((each) => each.has_at_most_once))
    return atMostOnceCure(facts, `${select(kind, reported, []).filter} --unacknowledged`)
  // Jobs that gave up have another cause than those that failed beside them.
  const failed = reported.filter(({ cause }) => cause !== 'gave-up')
  const open = facts.dead.filter((each) => !each.is_acknowledged)
  const { filter, jobs } = select(kind, failed.length === 0 ? reported : failed, open)
  const count = formatCount({ value: jobs, exact: reported[0]?.has_more !== true }, 'job')
  // Before the command, because the command line prints the text after it with the next one.
  const hookNote =
    reported[0]?.has_hook === true ? ' (this skips workflows whose hook has run)' : ''
  return `Once the cause is fixed, retry ${count}${hookNote}: ${facts.command(`jobs retry ${filter} --unacknowledged`)}`
}

/** Selects these dead jobs of a kind, and none of its others. If no filter can do that, it names the newest. */
function select(kind: string, chosen: Rows, all: Rows): { filter: string; jobs: number } {
  const first = Math.min(...chosen.map((each) => each.first_at))
  const last = Math.max(...chosen.map((each) => each.last_at))
  const others = all.filter(
    (each) =>
      each.kind === kind &&
      !chosen.includes(each) &&
      each.last_at >= first &&
      each.first_at <= last,
  )
  const causes = new Set(others.length === 0 ? [] : chosen.map(({ cause }) => cause))
  const needsIds = others.some(({ cause }) => causes.has(cause))
  const options = needsIds
    ? chosen
        .flatMap(({ ids }) => ids.split(','))
        .slice(0, MAX_NAMED_JOBS)
        .map((id) => `--id ${id}`)
    : [
        timeFlag('--finished-after', first - 1),
        timeFlag('--finished-before', last + 1),
        ...[...causes].map((cause) => `--cause ${cause}`),
      ]
  return {
    filter: ['--state dead', flag('--kind', kind), ...options].join(' '),
    jobs: needsIds ? options.length : sum(chosen.map((each) => each.jobs)),
  }
}
