import { intervalText } from '../core/format/interval-text.ts'
import { formatNumber } from '../core/numbers.ts'
import type { LimitsResponse, QueueLimitsResponse } from './api-types/values.ts'

type Rate = NonNullable<LimitsResponse['rates']>[number]

/** `600 per min`, `1 per 10 min, burst 5` */
export function rateText({ limit, per, burst, counts }: Rate): string {
  const period = intervalText(per).replace(/[a-z]/, ' $&').replace(/m$/, 'min').replace(/^1 /, '')
  const more = burst === undefined ? '' : `, burst ${formatNumber(burst)}`
  return `${formatNumber(limit)}${counts ? ` ${counts}` : ''} per ${period === 'd' ? 'day' : period}${more}`
}

/** `2 at once, 60 per min`. Empty if none is set. */
export function limitsText(limits: QueueLimitsResponse = {}): string {
  const { concurrency, rate, rates, counts, turns } = limits
  const parts: string[] = []
  if (concurrency !== undefined)
    parts.push(concurrency === null ? 'any number at once' : `${formatNumber(concurrency)} at once`)
  if (rate !== undefined) parts.push(rate === null ? 'any rate' : rateText(rate))
  if (rates !== undefined) parts.push(...(rates?.map(rateText) ?? ['no further rates']))
  if (counts !== undefined) parts.push(`counting ${counts}`)
  if (turns?.priorityFirst !== undefined)
    parts.push(turns.priorityFirst ? 'priority before groups' : 'groups before priority')
  if (turns?.by !== undefined) parts.push(`turns by ${turns.by}`)
  return parts.join(', ')
}

/** `5 at once; each group: 1 at once`, or `none`. */
export function queueLimitsText(limits: QueueLimitsResponse): string {
  const perGroup = limitsText(limits.perGroup)
  const parts = [limitsText(limits), perGroup === '' ? '' : `each group: ${perGroup}`]
  return parts.filter((part) => part !== '').join('; ') || 'none'
}
