import { duration } from '../../index.ts'
import type { Limits, LimitStatus, QueueLimits } from '../../index.ts'
import type {
  LimitsResponse,
  LimitStatusResponse,
  QueueLimitsResponse,
} from '../api-types/values.ts'
import { timeOrNull } from './job-response.ts'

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
    isWaiting,
    uncountedWorkers,
  }
}

export function toQueueLimitsResponse({ perGroup, ...limits }: QueueLimits): QueueLimitsResponse {
  return { ...toLimitsResponse(limits), ...(perGroup && { perGroup: toLimitsResponse(perGroup) }) }
}

export function toLimitsResponse({ concurrency, rate }: Limits): LimitsResponse {
  return {
    ...(concurrency !== undefined && { concurrency }),
    ...(rate !== undefined && {
      rate: rate && {
        limit: rate.limit,
        per: typeof rate.per === 'number' ? rate.per : duration(rate.per),
        ...(rate.burst !== undefined && { burst: rate.burst }),
      },
    }),
  }
}
