import type { ComponentChildren, VNode } from 'preact'
import type { OverviewResponse } from '../../../api-types/overview.ts'
import type { CountResponse } from '../../../api-types/values.ts'
import { Glyph } from '../../components/glyph.tsx'
import { RelativeTime, Moment, Since } from '../../components/time.tsx'
import { Link } from '../../components/link.tsx'
import { countText, pluralize, sumCounts } from '../../format/numbers.ts'
import { capitalized } from '../../../../core/format/sentence.ts'
import type { JobStatus } from '../../format/states.ts'

/** Job counts by state, each linked to its jobs. `suspended` and `expired` are shown only if there may be such jobs. */
export function StateCounts({ of }: { of: OverviewResponse | null }): VNode {
  const total = of?.total
  const expired = sumCounts(
    of?.waits.flatMap(({ reason, jobs }) => (reason === 'expired' ? jobs : [])) ?? [],
  )
  return (
    <dl class="sum">
      <StateCount name="due" count={total?.due}>
        {total?.oldestDueAt ? (
          <>
            oldest <Since at={total.oldestDueAt} />
          </>
        ) : total?.due.value ? (
          'in paused or held groups'
        ) : (
          'none waiting'
        )}
      </StateCount>
      <StateCount name="running" count={total?.running}>
        {of === null ? '' : <WorkersText {...of} />}
      </StateCount>
      <StateCount name="retrying" count={total?.retrying}>
        {of?.nextRetryAt ? (
          <>
            next <RelativeTime at={of.nextRetryAt} />
          </>
        ) : (
          'after failed runs'
        )}
      </StateCount>
      <StateCount name="scheduled" count={total?.scheduled}>
        {of?.nextScheduledAt ? (
          <>
            next at <Moment at={of.nextScheduledAt} />
          </>
        ) : (
          'for later'
        )}
      </StateCount>
      <StateCount name="paused" count={total?.paused}>
        by their handlers
      </StateCount>
      {total === undefined || isNone(total.suspended) ? null : (
        <StateCount name="suspended" count={total.suspended}>
          waiting workflows
        </StateCount>
      )}
      {isNone(expired) ? null : (
        <div>
          <dt>
            <Glyph name="warn" /> Expired
          </dt>
          <dd class="v">{countText(expired)}</dd>
          <dd class="x">not marked as dead yet</dd>
        </div>
      )}
      <StateCount name="dead" count={total?.dead}>
        {of === null ? '' : <DeadText {...of} />}
      </StateCount>
    </dl>
  )
}

function isNone({ value, exact }: CountResponse): boolean {
  return value === 0 && exact
}

function WorkersText({ workers: { alive, slots }, lastWorker }: OverviewResponse): VNode {
  if (alive > 0) return <>{`${pluralize(alive, 'worker')}, ${pluralize(slots, 'slot')}`}</>
  if (lastWorker === undefined) return <>no live worker</>
  if (lastWorker === null) return <>no worker in the last day</>
  return (
    <>
      last worker {lastWorker.isStopped ? 'stopped cleanly' : 'was lost'}{' '}
      <RelativeTime at={lastWorker.seenAt} />
    </>
  )
}

function DeadText({ deadInLastHour, lastDeadAt }: OverviewResponse): VNode {
  if (lastDeadAt === undefined) return <>{countText(deadInLastHour)} in the last hour</>
  return (
    <>
      newest died <RelativeTime at={lastDeadAt} />
    </>
  )
}

interface StateCountProps {
  readonly name: JobStatus
  readonly count: number | CountResponse | undefined
  readonly children: ComponentChildren
}

function StateCount({ name, count, children }: StateCountProps): VNode {
  return (
    <div>
      <dt>
        <Glyph name={name} /> {capitalized(name)}
      </dt>
      <dd class="v">
        {count === undefined ? (
          '\u00A0'
        ) : (
          <Link page="jobs" query={{ state: name }}>
            {countText(count)}
          </Link>
        )}
      </dd>
      <dd class="x">{count === undefined ? '\u00A0' : children}</dd>
    </div>
  )
}
