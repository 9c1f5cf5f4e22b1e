import type { VNode } from 'preact'
import type { DecisionsResponse } from '../../../api-types/operations.ts'
import { Moment } from '../../components/time.tsx'
import { useQuery } from '../../store/use-query.ts'
import { decisionVerb, GroupText } from '../../components/decision-text.tsx'
import { Link } from '../../components/link.tsx'

/** Who last changed a queue or its groups, and why. */
export function Decisions({ queue }: { queue: string }): VNode | null {
  const { data } = useQuery<DecisionsResponse>(
    `queues/decisions?queue=${encodeURIComponent(queue)}`,
    10_000,
  )
  if (data === null || data.decisions.length === 0) return null
  return (
    <section>
      <div class="h">
        <h2>Recent changes</h2>
        <Link page="audit" query={{ name: queue }}>
          Show all changes
        </Link>
      </div>
      <dl class="facts">
        {data.decisions.map(({ at, what, detail, group, by, why }) => (
          <>
            <dt>
              <Moment at={at} />
            </dt>
            <dd>
              <bdi>{by ?? 'Someone'}</bdi> {decisionVerb(what, detail)}{' '}
              {group === undefined ? 'the queue' : <GroupText group={group} />}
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
