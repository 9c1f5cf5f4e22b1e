import type { VNode } from 'preact'
import type { DecisionsResponse } from '../../../api-types/operations.ts'
import { Moment } from '../../components/time.tsx'
import { useQuery } from '../../store/use-query.ts'

const VERBS = {
  'pause-queue': 'paused',
  'resume-queue': 'resumed',
  'set-queue': 'changed the settings of',
} as const

/** Who last changed a queue or its groups, and why. */
export function Decisions({ queue }: { queue: string }): VNode | null {
  const { data } = useQuery<DecisionsResponse>(
    `queues/decisions?queue=${encodeURIComponent(queue)}`,
    10_000,
  )
  if (data === null || data.decisions.length === 0) return null
  return (
    <section>
      <h2>Recent changes</h2>
      <dl class="facts">
        {data.decisions.map(({ at, what, group, by, why }) => (
          <>
            <dt>
              <Moment at={at} />
            </dt>
            <dd>
              <bdi>{by ?? 'Someone'}</bdi> {VERBS[what]}{' '}
              {group === undefined ? (
                'the queue'
              ) : group === null ? (
                'a group'
              ) : (
                <>
                  group <bdi>{group}</bdi>
                </>
              )}
              {why === null ? null : (
                <>
                  : “<bdi>{why}</bdi>”
                </>
              )}
            </dd>
          </>
        ))}
      </dl>
    </section>
  )
}
