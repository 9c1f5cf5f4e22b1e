import { lacksScope } from '../jobs/define/missing-scope.ts'
import type { NewJob } from '../jobs/enqueue/new-job.ts'

/**
 * Whether a schedule without `overlap` skips. With a plain key, each time would replace the unfinished job and
 * reset its failures and its carry, so a failing job would never die and a long one would never end.
 */
export function skipsByDefault({ keyed }: NewJob): boolean {
  return keyed?.definition.merge === 'replace' && lacksScope(keyed.mode, 'replace')
}
