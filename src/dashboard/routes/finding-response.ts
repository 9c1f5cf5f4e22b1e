import type { Finding } from '../../index.ts'
import type { FindingResponse, PageName } from '../api-types/overview.ts'
import { timeOrNull } from './job-response.ts'

export function toFindingResponse(finding: Finding, seesPayloads: boolean): FindingResponse {
  const { code, level, subject, message, cure, since } = seesPayloads
    ? finding
    : withoutGroup(finding)
  const name = PAGES.get(code) ?? 'server'
  const page = { name, of: name === 'server' ? null : subject }
  return { code, level, subject, message, cure, since: timeOrNull(since), page }
}

const LEADING_GROUP = /^group "(?:[^"\\]|\\.)*"/

/** A finding about a group starts with its name as JSON, and its command ends with it. */
function withoutGroup(finding: Finding): Finding {
  if (!LEADING_GROUP.test(finding.message)) return finding
  return {
    ...finding,
    message: finding.message.replace(LEADING_GROUP, 'a group'),
    cure: finding.cure.replace(/ --group[ =].*/s, ' --group <group>'),
  }
}

/** The page with the details of each finding. All other findings are about the server. */
const PAGES: ReadonlyMap<string, PageName> = new Map<string, PageName>([
  ['no-worker', 'queues'],
  ['waits-too-long', 'queues'],
  ['runs-fail', 'failures'],
  ['schedule-late', 'schedules'],
  ['keys-halted', 'outboxes'],
  ['workers-full', 'workers'],
  ['pause-forgotten', 'queues'],
  ['consumer-stopped', 'streams'],
  ['runs-lost', 'workers'],
  ['expired-leases', 'workers'],
  ['queue-unserved', 'queues'],
  ['kind-unknown', 'workers'],
])
