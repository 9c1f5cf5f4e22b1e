import { formatNumber } from '../../core/numbers.ts'
import { quoted } from '../../database/namespace.ts'
import { createIndexSql, LIST_INDEXES } from '../../jobs/inspect/list/index-statements.ts'
import type { Suggestion } from '../finding.ts'
import type { CheckContext, CheckResult } from './check.ts'
import { withoutShard } from './check.ts'
import { finishedIndexes } from './table-statements.ts'

// Below this, a scan of all ended jobs is too short to notice.
const MIN_ENDED_JOBS = 100_000

/** Suggests the optional indexes for lists, and finds what a failed build has left. */
export async function checkListIndexes({
  runner,
  executor,
  layout,
}: CheckContext): Promise<CheckResult> {
  const { namespace } = executor
  const rows = withoutShard({ layout }, await runner.run(finishedIndexes, {}))
  const jobs = rows[0]?.jobs ?? 0
  const suggestions: Suggestion[] = []
  const passed: string[] = []
  const skipped: string[] = []
  for (const { name, list_index, is_valid, is_building } of rows) {
    if (list_index === null) continue
    if (is_valid) passed.push(`lists by ${list_index} use the index ${name}`)
    else if (is_building) skipped.push(`the index ${name}: a build is in progress`)
    else {
      suggestions.push({
        code: 'invalid-index',
        message: `the index ${name} is invalid, because a build or drop did not finish. Lists cannot use it, but it may slow down writes. Drop it, then run the doctor again.`,
        cure: `drop index concurrently ${quoted(namespace.schema)}.${quoted(name)}`,
      })
    }
  }
  for (const index of LIST_INDEXES) {
    if (jobs < MIN_ENDED_JOBS || rows.some(({ list_index }) => list_index === index)) continue
    suggestions.push({
      code: `${index}-index`,
      message: `listing the jobs of a rare ${index} scans about ${formatNumber(jobs)} ended jobs. If you need such lists, create this index. The build does not block writes, but each job then takes more server CPU and disk space.`,
      cure: namespace.apply(createIndexSql(index)),
    })
  }
  return { suggestions, passed, skipped }
}
