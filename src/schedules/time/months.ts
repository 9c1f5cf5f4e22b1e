import type { CronPattern } from './cron.ts'

/**
 * The wall times that are a multiple of `months` away from the wall time `start`. Each is computed from the start, so the
 * 31st returns after a shorter month.
 */
export function monthlyPattern(start: number, months: number): CronPattern {
  const timeOf = (step: number): number => addMonths(start, step * months)
  const stepOf = (wall: number): number => Math.floor((monthOf(wall) - monthOf(start)) / months)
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

/** A start from which steps of `months` reach the month of `wall`. Of twelve such months it takes a longest, to keep the day. */
export function startThrough(start: number, wall: number, months: number): number {
  const distance = monthOf(wall) - monthOf(start)
  return Array.from({ length: 12 }, (_, step) => addMonths(start, distance - step * months)).reduce(
    (best, each) => (dayOf(each) > dayOf(best) ? each : best),
  )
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
