import { createContext } from 'preact'
import type { Context, VNode } from 'preact'
import { useContext } from 'preact/hooks'
import { clock } from '../clock.ts'
import { zone } from '../store/settings.ts'
import { useValue } from '../store/value.ts'
import { distanceText, durationText } from '../format/duration.ts'
import {
  exactTimeText,
  fullTimeText,
  shortTimeText,
  formatTimestamps,
  zonedTimeText,
} from '../format/moment.ts'
import type { Zone } from '../format/moment.ts'

/** The timestamp of the page's data. All relative times are computed from it, so they agree. */
export const Now: Context<number | null> = createContext<number | null>(null)

export interface TimeContext {
  readonly now: number
  readonly zone: Zone
}

export function useTimeContext(): TimeContext {
  const now = useContext(Now)
  return { now: now ?? clock.now(), zone: useValue(zone) }
}

/** `14:27:59`, with the day if it is not today, and the full timestamp on hover. */
export function Moment({ at, exact = false }: { at: string | number; exact?: boolean }): VNode {
  const timeContext = useTimeContext()
  const time = typeof at === 'number' ? at : Date.parse(at)
  const isToday = Math.abs(timeContext.now - time) < 12 * 3_600_000
  const text =
    exact && isToday ? exactTimeText(time, timeContext.zone) : shortTimeText(time, timeContext)
  return (
    <time dateTime={new Date(time).toISOString()} title={fullTimeText(time, timeContext.zone)}>
      {text}
    </time>
  )
}

/** A time of a schedule, in that schedule's zone. On hover it has the viewer's zone. */
export function ZonedMoment({ at, timezone }: { at: string; timezone: string }): VNode {
  const timeContext = useTimeContext()
  const time = Date.parse(at)
  return (
    <time dateTime={at} title={fullTimeText(time, timeContext.zone)}>
      {zonedTimeText(time, { now: timeContext.now, timezone })}
    </time>
  )
}

/** `in 42 s`, `26 min ago` */
export function RelativeTime({ at }: { at: string }): VNode {
  const timeContext = useTimeContext()
  const time = Date.parse(at)
  const text = distanceText(time - timeContext.now)
  return (
    <time dateTime={at} title={fullTimeText(time, timeContext.zone)}>
      {time > timeContext.now ? `in ${text}` : `${text} ago`}
    </time>
  )
}

/** How long it has been since a time: `2 h 14 min`. */
export function Since({ at, exact = false }: { at: string; exact?: boolean }): VNode {
  const timeContext = useTimeContext()
  const time = Date.parse(at)
  const length = Math.max(0, timeContext.now - time)
  return (
    <time dateTime={at} title={`since ${fullTimeText(time, timeContext.zone)}`}>
      {exact ? durationText(length) : distanceText(length)}
    </time>
  )
}

/** A sentence from the server, with its timestamps formatted for this page. A number stays on the line of its unit. */
export function Sentence({ text }: { text: string }): VNode {
  const parts = formatTimestamps(text, useTimeContext()).split(/\b(\d+ (?:ms|s|min|h|d))\b/)
  return <>{parts.map((part, at) => (at % 2 === 0 ? part : <span class="nowrap">{part}</span>))}</>
}
