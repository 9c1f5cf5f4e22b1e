import { hasRule, ofRule } from '../../core/finding-rules.ts'
import type { Rule } from '../../core/finding-rules.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import { hasGroup, queueOf } from '../../core/stored-queue.ts'
import type { Finding } from '../finding.ts'
import type { TargetOf } from '../targets.ts'
import type { Facts } from './facts.ts'
import { MAX_FAILING_JOBS } from './stall-statements.ts'
import { MIN_FAILING_MS } from './stalls.ts'
import type { Blocked, FailingJob } from './stalls.ts'

const DEFECTS = {
  unreadable: {
    message: 'No worker can read its input or carry.',
    cure: 'Deploy a schema that accepts the stored value.',
  },
  crashes: {
    message: 'Its worker is lost again and again.',
    cure: 'Check whether it exhausts the memory or blocks the event loop.',
  },
  'never-dies': {
    message: 'Its failures are reset or not counted, so it never dies, and no whenDead hook fires.',
    cure: 'Fix the cause of its errors.',
  },
} as const

/** Adds the jobs that keep failing, and the work that waits behind a job. A finding with the same cause is extended instead. */
export function withStalls(
  facts: Facts,
  others: readonly Finding[],
  targetOf: TargetOf,
): readonly Finding[] {
  const findings = [...others]
  const stalls = findStalls(facts, targetOf)
  for (const [kind, [first, ...more]] of Map.groupBy(stalls, ({ job }) => job.kind)) {
    if (first === undefined || others.some((each) => explainsFailures(each, first.job))) continue
    const finding = keepsFailing(facts, first, more.length)
    if (!extend(findings, { rule: 'runs-fail', subject: kind }, finding)) findings.push(finding)
  }
  const named = new Set([
    ...stalls.flatMap(({ job }) => job.lineage),
    ...others.flatMap((each) =>
      hasRule(each, 'schedule-blocked', 'blocked-too-long') ? each.job : [],
    ),
  ])
  // A blocker that is due only waits for a worker, which the rules for due jobs may have reported.
  const lateQueues = new Set(
    others
      .filter((each) => hasRule(each, 'no-worker', 'waits-too-long'))
      .map(({ subject }) => subject),
  )
  const late = facts.blocked.filter(
    ({ job_id, queue, since, is_due }) =>
      facts.now - since > (targetOf(queueOf(queue)) ?? Number.POSITIVE_INFINITY) &&
      !named.has(job_id) &&
      !(is_due && lateQueues.has(queueOf(queue))),
  )
  for (const [queue, all] of Map.groupBy(late, (each) => queueOf(each.queue))) {
    // A delay or a sleep must not hide a failure.
    const first = all.find(({ failures }) => failures > 0) ?? all[0]
    if (first === undefined) continue
    const finding = blockedTooLong(facts, first, new Set(all.map(({ job_id }) => job_id)).size - 1)
    if (
      first.type === 'slot' &&
      extend(findings, { rule: 'waits-too-long', subject: queue }, finding)
    )
      continue
    const message = `${finding.message} The target of this queue is ${formatAge(targetOf(queue) ?? 0)}.`
    findings.push({ ...finding, message })
  }
  // The `blocked-too-long` of a rate limit is among `others`. It has another cause, and must not hide a hung run.
  return [...findings, ...blockedKeys(facts, findings.slice(others.length))]
}

/** One finding for each queue that has none about blocked work yet. */
function blockedKeys({ now, command, keyBlockers }: Facts, others: readonly Finding[]): Finding[] {
  const byQueue = Map.groupBy(keyBlockers, ({ queue }) => queueOf(queue))
  return [...byQueue].flatMap(([subject, [first, ...more]]) => {
    const isReported = others.some(
      (each) => hasRule(each, 'blocked-too-long') && each.subject === subject,
    )
    if (first === undefined || isReported) return []
    const { job_id: job, kind, since } = first
    return {
      ...ofRule('blocked-too-long'),
      level: 'warning',
      subject,
      kind,
      job,
      message: `job ${job} is still running, and has blocked the next job of its dedup key for ${formatAge(now - since)}.${moreBlockers(more.length)}`,
      cure: `Give the kind a timeout. If the run hangs, free its key: ${command('jobs cancel', [job], '--force')}`,
      since: new Date(since),
    }
  })
}

function moreBlockers(count: number): string {
  if (count === 0) return ''
  return ` At least ${formatCount(count, 'more job blocks', 'more jobs block')} other work.`
}

interface Stall {
  readonly job: FailingJob
  readonly blocked: Blocked | undefined
}

/** Jobs that block other work come first. */
function findStalls({ now, failingJobs, blocked }: Facts, targetOf: TargetOf): readonly Stall[] {
  const isLong = (since: number, queue: string): boolean =>
    now - since > Math.max(MIN_FAILING_MS, targetOf(queue) ?? 0)
  const failing = failingJobs.filter(({ earliest, queue }) => isLong(earliest, queue))
  const ids = new Set(failing.flatMap(({ lineage }) => lineage))
  const behind = blocked.filter(
    ({ job_id, since, queue }) => ids.has(job_id) && isLong(since, queueOf(queue)),
  )
  // A backlog behind a limit is intended while most of its slots do their work.
  const stuck = behind.filter(({ type, queue, slots }) => {
    const holders = behind.filter((each) => each.type === type && each.queue === queue)
    return holders.length > Math.min(slots, MAX_FAILING_JOBS) / 2
  })
  return failing
    .map((job) => ({ job, blocked: stuck.find(({ job_id }) => job.lineage.includes(job_id)) }))
    .filter((each) => each.blocked !== undefined || each.job.defect !== null)
    .toSorted(
      (one, other) => Number(one.blocked === undefined) - Number(other.blocked === undefined),
    )
}

function explainsFailures(finding: Finding, job: FailingJob): boolean {
  const { subject, kind } = finding
  if (hasRule(finding, 'patch-missing', 'runs-refused')) return subject === job.kind
  if (hasRule(finding, 'provider-down')) return kind === job.kind
  return hasRule(finding, 'schedule-failed') && kind === job.kind && job.defect === 'never-dies'
}

function keepsFailing({ now, command }: Facts, { job, blocked }: Stall, others: number): Finding {
  const { job_id: id, kind, failed, since, earliest } = job
  const defect = job.defect === null ? undefined : DEFECTS[job.defect]
  const blocker = blocked?.job_id === id ? 'It' : `Its workflow ${blocked?.job_id}`
  const sentences = [
    `job ${id} has failed ${formatCount(failed, 'time')} in ${earliest < since ? 'the last ' : ''}${formatAge(now - since)}.`,
    defect?.message,
    blocked && `${blocker} ${blockedText(blocked, now)}.`,
    others > 0 &&
      `At least ${formatCount(others, 'more job of this kind is', 'more jobs of this kind are')} stuck too.`,
  ]
  return {
    ...ofRule('keeps-failing'),
    level: 'warning',
    subject: kind,
    job: id,
    message: sentences.filter(Boolean).join(' '),
    cure: `${defect?.cure ?? 'Fix the cause of its errors.'} To see its runs: ${command('jobs journal', [id])}. Then, to retry this one job without its backoff: ${command('jobs reschedule', [id], '--delay 0s')}`,
    since: new Date(since),
  }
}

function blockedTooLong({ now, command }: Facts, blocked: Blocked, others: number): Finding {
  const { job_id: job, kind, queue, since } = blocked
  return {
    ...ofRule('blocked-too-long'),
    level: 'warning',
    subject: queueOf(queue),
    kind,
    job,
    message: `job ${job} ${blockedText(blocked, now)}.${moreBlockers(others)}`,
    cure: `To see why that job has not ended: ${command('jobs show', [job])}`,
    since: new Date(since),
  }
}

/** Keys and groups may contain personal data, so they are left out. */
function blockedText(
  { type, queue, waiting, has_more: hasMore, since, schedule }: Blocked,
  now: number,
): string {
  const count = (noun: string): string => formatCount({ value: waiting, exact: !hasMore }, noun)
  const age = formatAge(now - since)
  switch (type) {
    case 'key':
      return `blocks ${count('later message')} of its outbox key, the first for ${age}`
    case 'rerun':
      return `has blocked the next job of its dedup key for ${age}`
    case 'slot':
      return `holds a slot of its ${hasGroup(queue) ? 'group' : 'queue'} and blocks ${count('job')}, the first for ${age}`
    case 'schedule':
      return `has kept the schedule ${JSON.stringify(schedule)} from firing for ${age}`
  }
}

/** Appends the message of `detail` to a finding of the list. False: there is no such finding. */
function extend(
  findings: Finding[],
  { rule, subject }: { readonly rule: Rule; readonly subject: string },
  detail: Finding,
): boolean {
  const index = findings.findIndex((each) => each.rule === rule && each.subject === subject)
  const found = findings[index]
  if (found === undefined) return false
  const sentence = detail.message.replace(/^job/, 'Job')
  findings[index] = { ...found, message: `${found.message} ${sentence}` }
  return true
}
