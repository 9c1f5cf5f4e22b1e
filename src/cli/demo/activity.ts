import { lengthAt, numberAt, stringAt } from './json-at.ts'
import type { Payload } from './payloads.ts'

/** What the application stores of a webhook. */
export interface Activity {
  /**
   * `owner/name`, or the organization if the event belongs to no repository. Null if there is
   * neither.
   */
  readonly repository: string | null
  readonly sender: string | null
  readonly senderType: string | null
  /** A short description. */
  readonly headline: string
  readonly commits: number
  readonly comments: number
}

/** Reads a payload. It is a pure function, so a retry gives the same result. */
export function activityOf(event: string, payload: Payload): Activity {
  const repository = stringAt(payload, 'repository', 'full_name')
  return {
    repository: repository ?? stringAt(payload, 'organization', 'login') ?? null,
    sender: stringAt(payload, 'sender', 'login') ?? null,
    senderType: stringAt(payload, 'sender', 'type') ?? null,
    headline: headlineOf(event, payload),
    commits: event === 'push' ? lengthAt(payload, 'commits') : 0,
    comments: event.endsWith('_comment') && stringAt(payload, 'action') === 'created' ? 1 : 0,
  }
}

function headlineOf(event: string, payload: Payload): string {
  const action = stringAt(payload, 'action')?.replaceAll('_', ' ')
  const who = stringAt(payload, 'sender', 'login') ?? 'GitHub'
  const did = action === undefined ? '' : ` ${action}`
  return `${subjectOf(event, payload)}${did} by ${who}`
}

function subjectOf(event: string, payload: Payload): string {
  const eventName = event === 'issues' ? 'issue' : event.replaceAll('_', ' ')
  if (event === 'push') return `${eventName} of ${commitsText(payload)} to ${branchOf(payload)}`
  for (const field of SUBJECT_FIELDS) {
    const number = numberAt(payload, field, 'number')
    const name = NAME_FIELDS.map((key) => stringAt(payload, field, key)).find(
      (text) => text !== undefined,
    )
    if (number === undefined && name === undefined) continue
    const label = [number === undefined ? '' : `#${number}`, name === undefined ? '' : `"${name}"`]
    return [eventName, ...label].filter((part) => part !== '').join(' ')
  }
  return eventName
}

// The fields of a payload that describe what an event is about. The most specific ones come first.
const SUBJECT_FIELDS = [
  'issue',
  'pull_request',
  'discussion',
  'release',
  'milestone',
  'label',
  'check_run',
  'workflow_job',
  'workflow_run',
  'project',
  'project_column',
  'package',
  'team',
  'rule',
  'alert',
  'deployment_status',
  'forkee',
  'security_advisory',
]
const NAME_FIELDS = ['title', 'tag_name', 'full_name', 'name', 'summary', 'state']

function commitsText(payload: Payload): string {
  const count = lengthAt(payload, 'commits')
  return count === 1 ? '1 commit' : `${count} commits`
}

function branchOf(payload: Payload): string {
  return (stringAt(payload, 'ref') ?? 'nowhere').replace(/^refs\/(heads|tags)\//, '')
}
