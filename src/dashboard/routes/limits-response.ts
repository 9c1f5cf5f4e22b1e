import type { CountedRate, Limits, LimitStatus, QueueLimits, Rate } from '../../index.ts'
import type {
  LimitsResponse,
  LimitStatusResponse,
  QueueLimitsResponse,
} from '../api-types/values.ts'
import { timeOrNull } from './job-response.ts'
import { checkDuration } from '../../core/time/duration.ts'

export function toLimitStatusResponse(status: LimitStatus): LimitStatusResponse {
  const { overrideBy, overrideWhy, running, isWaiting, uncountedWorkers } = status
  return {
    declared: toQueueLimitsResponse(status.declared),
    override: toQueueLimitsResponse(status.override),
    overrideBy,
    overrideWhy,
    effective: toQueueLimitsResponse(status.effective),
    heldUntil: timeOrNull(status.heldUntil),
    running,
    ...(status.holding !== undefined && { holding: status.holding }),
    isWaiting,
    uncountedWorkers,
  }
}

export function toQueueLimitsResponse({
  perGroup,
  turns,
  ...limits
}: QueueLimits): QueueLimitsResponse {
  const { priorityFirst, by } = turns ?? {}
  return {
    ...toLimitsResponse(limits),
    ...(perGroup && { perGroup: toLimitsResponse(perGroup) }),
    ...(turns && {
      turns: { ...(priorityFirst !== undefined && { priorityFirst }), ...(by && { by }) },
    }),
  }
}

export function toLimitsResponse({ concurrency, rate, rates, counts }: Limits): LimitsResponse {
  return {
    ...(concurrency !== undefined && { concurrency }),
    ...(rate !== undefined && { rate: rate && toRateResponse(rate) }),
    ...(rates !== undefined && { rates: rates && rates.map(toRateResponse) }),
    ...(counts !== undefined && { counts }),
  }
}

function toRateResponse({
  limit,
  per,
  burst,
  counts,
}: Rate & Partial<CountedRate>): NonNullable<LimitsResponse['rates']>[number] {
  return {
    limit,
    per: checkDuration('per', per),
    ...(burst !== undefined && { burst }),
    ...(counts !== undefined && { counts }),
  }
}
