import { daysIn, monthsIn } from '../../core/time/duration.ts'
import type { CronPattern } from './cron.ts'

/** An interval that keeps its local time where clocks change. A week is seven days. */
export interface CalendarInterval {
  readonly unit: 'days' | 'months'
  readonly count: number
}

export const DAY_MS = 86_400_000

/** Reads `'3d'`, `'2w'`, `'1mo'`, or a `Temporal.Duration` with days or weeks. The count may be a fraction. */
export function calendarIntervalIn(value: unknown): CalendarInterval | undefined {
  const months = monthsIn(value)
  if (months !== undefined) return { unit: 'months', count: months }
  const days = daysIn(value)
  return days === undefined ? undefined : { unit: 'days', count: days }
}

/** Each interval has one text, so that `'14d'` in place of `'2w'` is no change. */
export function calendarText({ unit, count }: CalendarInterval): string {
  if (unit === 'months') return `${count}mo`
  return count % 7 === 0 ? `${count / 7}w` : `${count}d`
}

/**
 * The wall times that are a multiple of the interval away from the wall time `start`. Each is computed from the start, so the
 * 31st returns after a shorter month.
 */
export function calendarPattern(start: number, { unit, count }: CalendarInterval): CronPattern {
  const { add, indexOf } = UNITS[unit]
  const timeOf = (step: number): number => add(start, step * count)
  const stepOf = (wall: number): number => Math.floor((indexOf(wall) - indexOf(start)) / count)
  return {
    isHourly: false,
    after(wall) {
      const step = stepOf(wall)
      return timeOf(timeOf(step) > wall ? step : step + 1)
    },
    before(wall) {
      const step = stepOf(wall)
      return timeOf(timeOf(step) < wall ? step : step - 1)
    },
  }
}

/** A start from which the interval `to` reaches `wall`, a time of the interval `from`, which counts from `start`. */
export function startThrough(
  start: number,
  wall: number,
  { from, to }: Record<'from' | 'to', CalendarInterval>,
): number {
  // After a gap, the clock shows a later time than that of the start.
  if (from.unit === 'days' || to.unit === 'days')
    return addDays(start, Math.round((wall - start) / DAY_MS))
  // Of twelve such months it takes a longest, to keep the day.
  const distance = monthOf(wall) - monthOf(start)
  return Array.from({ length: 12 }, (_, step) =>
    addMonths(start, distance - step * to.count),
  ).reduce((best, each) => (dayOf(each) > dayOf(best) ? each : best))
}

const UNITS = {
  days: { add: addDays, indexOf: (wall: number): number => Math.floor(wall / DAY_MS) },
  months: { add: addMonths, indexOf: monthOf },
}

function addDays(wall: number, days: number): number {
  return wall + days * DAY_MS
}

const dayOf = (wall: number): number => new Date(wall).getUTCDate()

function monthOf(wall: number): number {
  const date = new Date(wall)
  return date.getUTCFullYear() * 12 + date.getUTCMonth()
}

function addMonths(wall: number, months: number): number {
  const date = new Date(wall)
  const day = dayOf(wall)
  // Day 0 is the last day of the month before.
  date.setUTCMonth(date.getUTCMonth() + months + 1, 0)
  return date.setUTCDate(Math.min(day, date.getUTCDate()))
}
