import { intervalText } from './interval-text.ts'

interface NamedRate {
  readonly limit: number
  readonly per: number | string
  readonly counts?: string | undefined
}

/** `rate limit`, or for one of several `rate limit of 500 runs per 1m`. */
export function rateLimitText(rate: NamedRate | undefined): string {
  if (rate === undefined) return 'rate limit'
  const { limit, per, counts = 'runs' } = rate
  return `rate limit of ${limit} ${counts} per ${typeof per === 'number' ? intervalText(per) : per}`
}

/** `2 of 2 are running`, or who holds the slots of a limit that counts jobs. */
export function usedSlotsText(used: number, max: number, heldBy: readonly string[] = []): string {
  const [first] = heldBy
  if (first === undefined) return `${used} of ${max} are running`
  return `${used} of ${max} ${max === 1 ? 'slot is' : 'slots are'} held, by job ${first}${used > 1 ? ` and ${used - 1} more` : ''}`
}
