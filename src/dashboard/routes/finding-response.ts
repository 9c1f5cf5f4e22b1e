import type { Finding } from '../../index.ts'
import type { FindingResponse, PageName } from '../api-types/overview.ts'
import { timeOrNull } from './job-response.ts'
import { shellQuote } from '../../core/text.ts'

export function toFindingResponse(finding: Finding, seesPayloads: boolean): FindingResponse {
  const { code, level, subject, message, cure, since } = seesPayloads
    ? finding
    : withoutGroup(finding)
  const name = PAGES.get(code) ?? 'server'
  const page = { name, of: name === 'server' ? null : subject }
  return { code, level, subject, message, cure, since: timeOrNull(since), page }
}

function withoutGroup(finding: Finding): Finding {
  const { group, message, cure } = finding
  if (group === undefined) return finding
  const quoted = shellQuote(group)
  return {
    ...finding,
    message: message.replace(`group ${JSON.stringify(group)}`, 'a group'),
    cure: cure.replace(`--group${group.startsWith('-') ? '=' : ' '}${quoted}`, '--group <group>'),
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
