import { traitsOf } from '../../core/finding-rules.ts'
import type { Rule } from '../../core/finding-rules.ts'
import type { Finding } from '../../index.ts'
import type { FindingResponse, PageName, LinkResponse } from '../api-types/overview.ts'
import { timeOrNull } from './job-response.ts'
import { shellQuote } from '../../core/text.ts'
import type { Redaction } from '../secrets/redaction.ts'
import type { RouteContext } from '../route.ts'
import { visibleGroup } from './visible-group.ts'

export async function toFindingResponses(
  findings: readonly Finding[],
  context: RouteContext,
): Promise<readonly FindingResponse[]> {
  const { redaction } = context
  const responses = findings
    .filter(({ isEffect }) => !isEffect)
    .map(async (finding) => {
      const { group, subject, cause } = finding
      const isShown = isAboutLock(finding)
        ? redaction.name(subject ?? '', 'lock', []) !== null
        : group === undefined || (await visibleGroup(group, subject ?? undefined, context)) !== null
      return {
        ...toFindingResponse(withError(isShown ? finding : withoutNames(finding), redaction)),
        ...(cause && { cause: toCauseResponse(cause, redaction) }),
      }
    })
  return Promise.all(responses)
}

/** For the list of a fleet's members, which shows no user's value to anyone. */
export function toFindingSummaries(findings: readonly Finding[]): readonly FindingResponse[] {
  return findings
    .filter(({ isEffect }) => !isEffect)
    .map((each) => toFindingResponse(withoutNames(each)))
}

/** A program chooses its own name, so that may contain any data. */
function toCauseResponse(
  { kind, message, application }: NonNullable<Finding['cause']>,
  redaction: Redaction,
): NonNullable<FindingResponse['cause']> {
  if (application === undefined) return { kind, message }
  const shown = redaction.text(application, { kind, part: 'note' })
  return { kind, message: message.replace(`(${application},`, () => `(${shown},`) }
}

function withError(finding: Finding, redaction: Redaction): Finding {
  const { message, error, kind = '' } = finding
  if (error === undefined) return finding
  const shown = redaction.text(error, { kind, part: 'error' })
  return { ...finding, message: `${message} Last error: ${shown}` }
}

function toFindingResponse(finding: Finding): FindingResponse {
  const { code, rule, level, subject, message, cure, since } = finding
  const [page, related] = pagesOf(finding)
  return {
    code,
    ...(rule !== undefined && { rule }),
    level,
    subject,
    message,
    cure,
    since: timeOrNull(since),
    page,
    ...(related && { related }),
  }
}

function isAboutLock(finding: Finding): boolean {
  return traitsOf(finding)?.subject === 'lock'
}

/** Without the name of its group or lock. */
function withoutNames(finding: Finding): Finding {
  const { group, message, cure } = finding
  if (isAboutLock(finding)) {
    const name = shellQuote(finding.subject ?? '')
    const command = cure
      .replace(` release ${name} `, ' release <name> ')
      .replace(` -- ${name}`, ' -- <name>')
    return { ...finding, subject: null, cure: command }
  }
  if (group === undefined) return finding
  const option = `--group${group.startsWith('-') ? '=' : ' '}${shellQuote(group)}`
  return {
    ...finding,
    message: message.replace(`group ${JSON.stringify(group)}`, 'a group'),
    cure: cure.replaceAll(option, '--group <group>'),
  }
}

/** The page that shows the cause, and perhaps a second one. */
type Pages = readonly [page: LinkResponse, related?: LinkResponse]

function pagesOf(finding: Finding): Pages {
  const { code, rule = code, subject, kind = subject ?? '' } = finding
  const page = (name: PageName): LinkResponse => ({ name, of: subject })
  const jobs = (query: Record<string, string>): LinkResponse => ({
    name: 'jobs',
    of: null,
    query: { ...query, kind },
  })
  const failures = (last: string): LinkResponse => ({ ...page('failures'), query: { last, kind } })
  const job: LinkResponse = { name: 'jobs', of: finding.job ?? null }
  const worker: LinkResponse = { name: 'workers', of: finding.worker ?? null }
  const due = jobs({ state: 'due', queue: subject ?? '' })
  // Only runs that hang in the slots give a finding about waiting jobs a `job`.
  const running: LinkResponse = { name: 'jobs', of: null, query: { state: 'running' } }
  const stalled = finding.job === undefined ? null : ([running, job] as const)
  const ended = finding.since === null ? '' : new Date(finding.since.getTime() - 1).toISOString()
  const server: Pages = [{ name: 'server', of: null }]
  const pages: Partial<Record<string, Pages>> = {
    'no-worker': [page('queues'), due],
    'schedule-unserved': [page('schedules'), jobs({ state: 'due' })],
    'waits-too-long': stalled ?? [page('queues'), due],
    'always-rate-limited': [page('queues'), job],
    'backlog-grows': [page('queues'), due],
    'run-too-long': [job, jobs({ state: 'running' })],
    'workflow-stuck': [jobs({ state: 'suspended' }), job],
    'lock-outlives-run': [{ name: 'locks', of: null }, job],
    'runs-refused': [job, jobs({ state: 'refused' })],
    'patch-missing': [job],
    'keeps-failing': [job, failures('1d')],
    'blocked-too-long': [job, page('queues')],
    'runs-fail': [failures('1h')],
    'provider-down': [page('queues'), job],
    'schedule-failed': [page('schedules'), job],
    'jobs-died': [failures('1d'), jobs({ state: 'dead', ended })],
    'error-after-transaction': [job],
    'schedule-late': [page('schedules')],
    'schedule-blocked': [job, page('schedules')],
    'schedule-drops-times': [page('schedules')],
    'keys-halted': [page('outboxes')],
    'workers-full': stalled ?? [page('workers'), due],
    'pause-forgotten': [page('queues')],
    'consumer-stopped': [page('streams')],
    'consumer-behind': [page('streams')],
    'consumer-stuck': [page('streams')],
    'commit-pending': server,
    'coordinator-down': server,
    'login-refused': [worker],
    'leases-expired': [worker],
    'runs-lost': [worker, job],
    'queue-unserved': [page('queues')],
    'kind-unknown': [page('workers'), jobs({ state: 'scheduled' })],
  } satisfies Record<Rule | Extract<Finding['code'], 'queue-unserved' | 'kind-unknown'>, Pages>
  return pages[rule] ?? server
}
