import type { VNode } from 'preact'
import type { JobPageResponse } from '../../../api-types/jobs.ts'
import { Link } from '../../components/link.tsx'
import { Moment } from '../../components/time.tsx'
import { pluralize } from '../../format/numbers.ts'

/** What waits behind a dead outbox message. */
export function BlockedMessages({
  job: { kind, dedupKey },
  explain: { blocks },
}: Pick<JobPageResponse, 'job' | 'explain'>): VNode | null {
  if (blocks === undefined) return null
  const { waiting, next } = blocks
  const messages = pluralize(waiting, 'later message')
  // A viewer who may not see the key cannot filter by it.
  const link =
    dedupKey === null ? (
      <Link page="jobs" of={next}>
        {messages}
      </Link>
    ) : (
      <Link page="jobs" query={{ kind, state: 'scheduled' }} hidden={{ dedupKey }}>
        {messages}
      </Link>
    )
  return (
    <p class="why">
      It blocks {next === null ? 'any later message' : link} of its key until it is retried, or
      skipped in{' '}
      <Link page="outboxes" of={kind}>
        its outbox
      </Link>
      .
    </p>
  )
}

export function Acknowledgement({ job }: Pick<JobPageResponse, 'job'>): VNode | null {
  if (job.acknowledged === undefined) return null
  const { at, by, why } = job.acknowledged
  return (
    <p class="why">
      <bdi>{by ?? 'Someone'}</bdi> acknowledged it at <Moment at={at} />
      {why === null ? null : (
        <>
          : “<bdi>{why}</bdi>”
        </>
      )}
      .
    </p>
  )
}
