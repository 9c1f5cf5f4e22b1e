import { missingOverlapText } from '../core/format/missing-overlap.ts'
import { asRefusal } from '../core/refusal.ts'
import { InvalidOptionError } from '../errors.ts'
import { definitionOf } from '../jobs/define/definition.ts'
import type { JobKind } from '../jobs/define/kind.ts'
import { lacksScope } from '../jobs/define/missing-scope.ts'
import { replacesDefaultRetry } from '../jobs/define/policy.ts'
import type { NewJob } from '../jobs/enqueue/new-job.ts'
import type { ScheduleSettings } from './options.ts'
import { firesTwiceWithin } from './time/timing.ts'

// The delays of the default retry add up to at most 6.8 hours.
const DEFAULT_RETRY_SPAN_MS = 7 * 3_600_000

/**
 * Whether the schedule must name `overlap`, because its failing jobs would pile up. Only its author knows whether the next
 * job makes up for one that still fails, or each time needs its own (ADR 84).
 *
 * An application registers its schedules at each boot, so the result depends only on the call. It does not depend on the date, on
 * the rules of a time zone or on the defaults of a queue, which change without a deploy.
 */
export function lacksOverlap(settings: ScheduleSettings, kind: JobKind, job: NewJob): boolean {
  const { timing, skipsOverlap, catchesUpAll, maxJobs, setsRetry } = settings
  if (skipsOverlap !== undefined || catchesUpAll || maxJobs === 1) return false
  if (job.keyed !== null || setsRetry || kindSetsRetry(kind)) return false
  return firesTwiceWithin(timing, DEFAULT_RETRY_SPAN_MS)
}

function kindSetsRetry(kind: JobKind): boolean {
  const { settings, derived } = definitionOf(kind)
  return replacesDefaultRetry(settings) || derived.some(({ option }) => option === 'retry')
}

export function missingOverlapError(schedule: string): InvalidOptionError {
  const text = missingOverlapText(schedule, { skip: "overlap: 'skip'", allow: "overlap: 'allow'" })
  return asRefusal('missing-overlap', new InvalidOptionError('overlap', undefined, text))
}

/**
 * Whether a schedule without `overlap` skips. With a plain key, each time would replace the unfinished job and
 * reset its failures and its carry, so a failing job would never die and a long one would never end.
 */
export function skipsByDefault({ keyed }: NewJob): boolean {
  if (keyed?.mode.type !== 'pending') return false
  return keyed.definition.merge === 'replace' && lacksScope(keyed.mode, 'replace')
}
