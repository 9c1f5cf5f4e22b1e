import type { VNode } from 'preact'
import { drainText } from '../../../../core/format/trend-text.ts'
import type { BacklogResponse } from '../../../api-types/queues.ts'
import { GroupText } from '../../components/decision-text.tsx'
import { pluralize } from '../../format/numbers.ts'
import { useQuery } from '../../store/use-query.ts'

const LIMIT_NAMES = { concurrency: 'concurrency limit', rate: 'rate limit', hold: 'hold' } as const

/** The binding limit of a queue that waits for its limits, and when the queue drains. */
export function Backlog({ queue }: { queue: string }): VNode | null {
  const { data } = useQuery<BacklogResponse>(`queues/backlog?queue=${encodeURIComponent(queue)}`)
  if (data === null || data.backlog === null) return null
  const { due, limit, group, drainsAt } = data.backlog
  const backlog = `The backlog of ${pluralize(due, 'due job')}`
  return (
    <p class="why">
      The bottleneck is the {LIMIT_NAMES[limit]} of{' '}
      {group === undefined ? 'the whole queue' : <GroupText group={group} />}.{' '}
      {drainsAt === null
        ? `${backlog} has no estimate, because no run has ended in the last hour.`
        : `${backlog} ${drainText({ ms: Date.parse(drainsAt) - Date.parse(data.at), exact: true })}, if no job is added.`}
    </p>
  )
}
