import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type {
  ChildrenResponse,
  JobPageResponse,
  TimelineResponse,
} from '../../../api-types/jobs.ts'
import { ErrorText } from '../../components/error-text.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { Link } from '../../components/link.tsx'
import { Moment, Sentence, useTimeContext } from '../../components/time.tsx'
import { durationText } from '../../format/duration.ts'
import { useQuery } from '../../store/use-query.ts'
import { createAxis } from './timeline-axis.ts'
import type { Axis, Span } from './timeline-axis.ts'
import { timelineRows } from './timeline-rows.ts'
import type { Row } from './timeline-rows.ts'

const TICKS = [0, 25, 50, 75, 100]
const MOVES: Readonly<Record<string, number>> = { ArrowUp: -1, ArrowDown: 1, Home: -1e6, End: 1e6 }

/** Steps, attempts, waits and children as bars on one axis, which fits the rows that match the filter. */
export function Timeline(
  page: Pick<JobPageResponse, 'job' | 'explain' | 'journal' | 'steps'>,
): VNode {
  const { job, steps: newest } = page
  const path = `jobs/${job.id}/timeline`
  const { data } = useQuery<TimelineResponse>(path)
  const children =
    useQuery<ChildrenResponse>(`jobs/${job.id}/children?deadFirst=true`).data?.items ?? []
  const [filter, setFilter] = useState('')
  const [isByLength, setByLength] = useState(false)
  const earlier = data?.items.filter(({ entry }) => entry < (newest.items.at(-1)?.entry ?? 0)) ?? []
  const steps = [...newest.items, ...earlier].toReversed()
  const rows = timelineRows({ ...page, steps, children }, useTimeContext().now).filter((row) =>
    `${row.name} ${row.text} ${row.bars.some(({ error }) => error) ? 'failed' : ''}`
      .toLowerCase()
      .includes(filter.toLowerCase()),
  )
  const origin = rows[0]?.from ?? 0
  if (isByLength) rows.sort((one, other) => other.to - other.from - (one.to - one.from))
  const axis = createAxis(rows.flatMap(({ bars }) => bars))
  return (
    <section class="timeline" aria-label="Timeline">
      <div class="h">
        <h2>Timeline</h2>
        {(data?.hasMore ?? newest.next !== null) ? (
          <span class="dim">Earlier steps are not shown.</span>
        ) : null}
        <button type="button" onClick={() => setByLength(!isByLength)}>
          Sort by {isByLength ? 'start' : 'duration'}
        </button>
        <input
          aria-label="Filter the rows"
          placeholder="Filter by name, or “failed”"
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
      </div>
      <div class="timeline-chart">
        <div class="timeline-row ruler" aria-hidden="true" hidden={rows.length === 0}>
          <span class="track">
            {TICKS.map((at) => (
              <span style={{ left: `${at}%`, translate: `-${at}%` }}>{axis.label(at, origin)}</span>
            ))}
          </span>
        </div>
        <div class="timeline-rows" onKeyDown={moveFocus}>
          <div class="timeline-row folds" aria-hidden="true">
            <span class="track">
              {axis.folds.map((fold) => (
                <i style={styleOf(fold, axis)} />
              ))}
            </span>
          </div>
          {rows.map((row, at) => (
            <TimelineRow key={row.key} row={row} axis={axis} isFirst={at === 0} />
          ))}
        </div>
      </div>
      {rows.length === 0 ? <p class="dim">No row matches.</p> : null}
      {axis.folds.length === 0 ? null : <p class="faint">Hatched periods are shortened.</p>}
    </section>
  )
}

/** The rows share one tab stop, so that Tab does not visit a thousand of them. */
function moveFocus(event: KeyboardEvent & { currentTarget: HTMLElement }): void {
  const rows = [...event.currentTarget.querySelectorAll<HTMLElement>('button.timeline-row')]
  const at = rows.findIndex((row) => row === event.target)
  const by = MOVES[event.key]
  if (by === undefined || at === -1) return
  event.preventDefault()
  rows[Math.max(0, Math.min(rows.length - 1, at + by))]?.focus()
}

function styleOf({ from, to }: Span, axis: Axis): Record<string, string> {
  return { left: `${axis.percent(from)}%`, right: `${100 - axis.percent(to)}%` }
}

function TimelineRow({ row, axis, isFirst }: { row: Row; axis: Axis; isFirst: boolean }): VNode {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <button
        type="button"
        class="timeline-row"
        tabIndex={isFirst || isOpen ? 0 : -1}
        aria-expanded={isOpen}
        aria-description={row.text}
        onClick={() => setOpen(!isOpen)}
      >
        <Glyph name={row.glyph} tone={row.tone ?? row.glyph} />
        <bdi>{row.name}</bdi>
        <span class="dim">{durationText(row.to - row.from)}</span>
        <span class="track">
          <i class="extent" style={styleOf(row, axis)} />
          {row.bars.map((bar) => (
            <i class={bar.tone} data-wait={bar.isWait} style={styleOf(bar, axis)} />
          ))}
        </span>
      </button>
      {isOpen ? (
        <div class="timeline-details">
          <bdi class="b">{row.name}</bdi> <Sentence text={row.text} />{' '}
          {row.child ? (
            <Link page="jobs" of={row.child}>
              Open the child job
            </Link>
          ) : null}
          {row.bars.map(({ label, tone, from, to, error }) => (
            <div>
              <b class={tone}>{label}</b> · <Moment at={from} exact /> · {durationText(to - from)}
              {error ? <ErrorText error={error} isOpen={false} /> : null}
            </div>
          ))}
        </div>
      ) : null}
    </>
  )
}
