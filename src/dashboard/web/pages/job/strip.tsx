import type { VNode } from 'preact'
import type { JobPageResponse } from '../../../api-types/jobs.ts'
import { useTimeContext } from '../../components/time.tsx'
import { minuteText, shortTimeText } from '../../format/moment.ts'
import { pluralize } from '../../format/numbers.ts'
import { stripOf } from './strip-marks.ts'

const DAY_MS = 24 * 3_600_000

/** A timeline that shows waiting as a line and runs as blocks. */
export function RunStrip({ job, journal }: Pick<JobPageResponse, 'job' | 'journal'>): VNode {
  const { now, zone } = useTimeContext()
  const isComplete = journal.next === null
  const strip = stripOf(job, { entries: journal.items, isComplete, now })
  const isLong = now - Date.parse(job.createdAt) > DAY_MS
  const text = (at: number): string =>
    isLong ? shortTimeText(at, { now, zone }) : minuteText(at, zone)
  const times = strip.marks.map(({ at }) => (at === null ? 'now' : text(at))).join(', ')
  return (
    <div class="strip">
      <div
        class="line"
        role="img"
        aria-label={`${pluralize(strip.runCount, 'run')} on a timeline: ${times}`}
      >
        <i class="past" style={{ width: `${strip.now ?? 100}%` }} />
        {strip.runs.map(({ left, width, kind }, at) => (
          <i key={at} class={`run ${kind}`} style={{ left: `${left}%`, width: `${width}%` }} />
        ))}
        {strip.now === null ? null : <i class="now" style={{ left: `${strip.now}%` }} />}
      </div>
      <div class="marks" aria-hidden="true">
        {strip.marks.map(({ left, at }) => (
          <span
            key={left}
            class={left < 5 ? 'at-start' : left > 95 ? 'at-end' : ''}
            style={{ left: `${left}%` }}
          >
            {at === null ? 'now' : text(at)}
          </span>
        ))}
      </div>
    </div>
  )
}
