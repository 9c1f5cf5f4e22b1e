import { toArrayLiteral } from '../../core/array-literal.ts'
import { checkOptions } from '../../core/options.ts'
import type { Clock } from '../../core/time/clock.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import { decisionParams } from '../../journal/decisions.ts'
import type { DecisionOptions } from '../../journal/decisions.ts'
import { lockKeyForCancel } from '../dedup/key-locks.ts'
import { checkId, filterParams, kindOption } from '../inspect/list/filter.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import { idsText } from './bulk-chunks.ts'
import { isIds } from './bulk.ts'
import type { Changed, Ids } from './bulk.ts'
import { cancelInTransaction, cancelJobs, jobsOfKey } from './cancel-statements.ts'

/** Selects the pending and running jobs that have a dedup key. */
export interface KeyFilter {
  kind: NonNullable<JobFilter['kind']>
  dedupKey: string
}

interface KeyTarget {
  readonly kinds: readonly string[]
  readonly key: string
}

export function createTransactionCancel(
  clock: Clock,
  inside: <R>(work: (runner: Runner) => Promise<R>) => Promise<R>,
): (which: Ids | KeyFilter, options?: DecisionOptions) => Promise<Changed> {
  return async (which, options) => {
    const decision = decisionParams('cancel() in a transaction', options)
    const target = readTarget(which)
    return inside(async (runner) => {
      const found = 'ids' in target ? target.ids : await lockAndFind(runner, target)
      if (found.length === 0) return { matched: 0, applied: 0 }
      const params = { ids: idsText(new Set(found)), ...decision }
      // `cancel_job` uses the server's time, so in a test its hooks would not be due. A drain handles the relatives.
      const ended =
        clock.isManual === true
          ? await runner.run(cancelJobs, { ...params, states: '{pending}' })
          : []
      const [row] = await runner.run(cancelInTransaction, params)
      return { matched: row?.matched ?? 0, applied: ended.length + (row?.applied ?? 0) }
    })
  }
}

/** Two statements, so that the second sees what the previous holder of the lock has committed. */
async function lockAndFind(runner: Runner, { kinds, key }: KeyTarget): Promise<readonly string[]> {
  await lockKeyForCancel(runner, kinds, key)
  const rows = await runner.run(jobsOfKey, { kinds: toArrayLiteral(kinds), dedup_key: key })
  return rows.map(({ id }) => id)
}

function readTarget(which: Ids | KeyFilter): { readonly ids: readonly string[] } | KeyTarget {
  if (isIds(which)) {
    const ids = [which].flat()
    for (const id of ids) checkId(id)
    return { ids }
  }
  if (which?.kind !== undefined) {
    checkOptions('the filter of cancel() in a transaction', which, ['kind', 'dedupKey'])
    const { kinds, dedup_key } = filterParams(which)
    if (kinds !== null && dedup_key !== null)
      return { kinds: [which.kind].flat().map(kindOption), key: dedup_key }
  }
  throw new InvalidOptionError(
    'which',
    which,
    'pass a job id, an array of ids, or both kind and dedupKey. Other filters work only outside of a transaction.',
  )
}
