import type { ComponentChildren, VNode } from 'preact'
import { formatNumber } from '../../../../core/numbers.ts'
import type { OverviewAnswer } from '../../../api-types/overview.ts'
import type { CountAnswer } from '../../../api-types/values.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Distance, Moment, Since } from '../../components/time.tsx'
import { To } from '../../components/words.tsx'
import { countText, someText } from '../../format/numbers.ts'
import { capitalized } from '../../format/states.ts'
import type { Doing } from '../../format/states.ts'

/** Job counts by state, each linked to its jobs. `suspended` is shown only while workflows are waiting. */
export function Sums({ of }: { of: OverviewAnswer | null }): VNode {
  const total = of?.total
  return (
    <dl class="sum">
      <Sum name="due" count={total?.due}>
        {total?.oldestDueAt ? (
          <>
            oldest <Since at={total.oldestDueAt} />
          </>
        ) : (
          'none waiting'
        )}
      </Sum>
      <Sum name="running" count={total?.running}>
        {of === null ? '' : workersText(of.workers)}
      </Sum>
      <Sum name="retrying" count={total?.retrying}>
        {of?.nextRetryAt ? (
          <>
            next <Distance at={of.nextRetryAt} />
          </>
        ) : (
          'after failed runs'
        )}
      </Sum>
      <Sum name="scheduled" count={total?.scheduled}>
        {of?.nextScheduledAt ? (
          <>
            next at <Moment at={of.nextScheduledAt} />
          </>
        ) : (
          'for later'
        )}
      </Sum>
      <Sum name="paused" count={total?.paused}>
        by their handlers
      </Sum>
      {total === undefined || total.suspended.value === 0 ? null : (
        <Sum name="suspended" count={total.suspended}>
          waiting workflows
        </Sum>
      )}
      <Sum name="dead" count={total?.dead}>
        {of === null ? '' : `${countText(of.deadInLastHour)} in the last hour`}
      </Sum>
    </dl>
  )
}

function workersText({ alive, slots }: OverviewAnswer['workers']): string {
  if (alive === 0) return 'no live worker'
  return `of ${someText(slots, 'slot')}, ${someText(alive, 'worker')}`
}

interface SumProps {
  readonly name: Doing
  readonly count: number | CountAnswer | undefined
  readonly children: ComponentChildren
}

function Sum({ name, count, children }: SumProps): VNode {
  return (
    <div>
      <dt>
        <Glyph name={name} /> {capitalized(name)}
      </dt>
      <dd class="v">
        {count === undefined ? (
          '\u00A0'
        ) : (
          <To page="jobs" query={{ state: name }}>
            {typeof count === 'number' ? formatNumber(count) : countText(count)}
          </To>
        )}
      </dd>
      <dd class="x">{count === undefined ? '\u00A0' : children}</dd>
    </div>
  )
}
