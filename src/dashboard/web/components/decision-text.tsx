import type { VNode } from 'preact'
import type { AuditEntryResponse } from '../../api-types/actions.ts'
import { queueLimitsText } from '../../limits-text.ts'
import { pluralize } from '../format/numbers.ts'
import { Link } from './link.tsx'

/** Each type of decision: what was done, and to what. */
export const DECISION_TYPES: ReadonlyMap<string, readonly [verb: string, noun: string]> = new Map([
  ['enqueue-jobs', ['enqueued', 'jobs']],
  ['retry-jobs', ['retried', 'jobs']],
  ['acknowledge-jobs', ['acknowledged', 'jobs']],
  ['cancel-jobs', ['cancelled', 'jobs']],
  ['force-cancel-jobs', ['force-cancelled', 'jobs']],
  ['reschedule-jobs', ['rescheduled', 'jobs']],
  ['signal-jobs', ['sent a signal to', 'jobs']],
  ['remove-jobs', ['deleted', 'jobs']],
  ['clean-up-jobs', ['cleaned up', 'jobs']],
  ['pause-queue', ['paused', 'queue']],
  ['resume-queue', ['resumed', 'queue']],
  ['set-queue', ['changed the settings of', 'queue']],
  ['pause-schedule', ['paused', 'schedule']],
  ['resume-schedule', ['resumed', 'schedule']],
  ['run-schedule', ['ran', 'schedule']],
  ['set-schedule', ['set', 'schedule']],
  ['remove-schedule', ['removed', 'schedule']],
  ['forget-kind', ['forgot', 'kind']],
  ['trim-stream', ['trimmed', 'stream']],
  ['remove-consumer', ['removed a consumer of', 'stream']],
  ['release-lock', ['released', 'lock']],
  ['skip-message', ['skipped a message of', 'outbox']],
])

const DETAILS: ReadonlyMap<string, string> = new Map([
  ['limits-set', 'overrode the limits of'],
  ['limits-removed', 'removed the limit override of'],
  ['hold-ended', 'ended the hold of'],
])

export function decisionVerb(
  what: string,
  { detail = '', isDeclared }: Pick<AuditEntryResponse, 'detail' | 'isDeclared'>,
): string {
  if (isDeclared) return 'changed the declared limits of'
  return DETAILS.get(detail) ?? DECISION_TYPES.get(what)?.[0] ?? what
}

/** `paused the queue mail`, `deleted 3 jobs of kind invoice` */
export function DecisionText({
  what,
  name,
  group,
  jobId,
  count,
  ...details
}: AuditEntryResponse): VNode {
  const verb = decisionVerb(what, details)
  const noun = DECISION_TYPES.get(what)?.[1] ?? ''
  const named = <bdi class="b">{name}</bdi>
  const job = (text: string): VNode =>
    jobId === null ? (
      <>{text}</>
    ) : (
      <Link page="jobs" of={jobId}>
        {text}
      </Link>
    )
  if (noun === 'jobs') {
    return (
      <>
        {verb} {job(typeof count === 'number' ? pluralize(count, 'job') : 'jobs')}
        {name === 'jobs' ? null : <> of kind {named}</>}
        {count === null ? <span class="retrying"> (in progress, or interrupted)</span> : null}
      </>
    )
  }
  return (
    <>
      {verb} <GroupText group={group} />
      {group === undefined ? '' : ' of '}the {noun}{' '}
      {noun === 'queue' ? (
        <Link page="queues" of={name}>
          {named}
        </Link>
      ) : (
        named
      )}
      {jobId === null ? null : <> ({job('its job')})</>}
      {typeof count === 'number' ? ` by ${pluralize(count, 'event')}` : null}
    </>
  )
}

/** The old and new values of an entry, as far as it has any. */
export function DecisionValues({
  detail,
  before,
  after,
}: Pick<AuditEntryResponse, 'detail' | 'before' | 'after'>): VNode {
  const toText = detail?.startsWith('limits-') === true ? queueLimitsText : fieldsText
  const line = (label: string, values: object | undefined): VNode | null =>
    values === undefined ? null : (
      <div class="dim">
        {label}: <bdi>{toText(values)}</bdi>
      </div>
    )
  return (
    <>
      {line('Before', before)}
      {line('After', after)}
    </>
  )
}

function fieldsText(values: object): string {
  const fields = Object.entries(values).map(
    ([name, value]) => `${name} ${typeof value === 'string' ? value : JSON.stringify(value)}`,
  )
  return fields.join(', ') || 'none'
}

export function GroupText({ group }: { group: string | null | undefined }): VNode | null {
  if (group === undefined) return null
  return group === null ? (
    <>a group</>
  ) : (
    <>
      group <bdi>{group}</bdi>
    </>
  )
}
