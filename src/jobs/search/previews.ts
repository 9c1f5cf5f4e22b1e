import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import type { OpenStep, ReadPreviews } from '../../core/contracts/job-search.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { documentOf } from '../inspect/records.ts'
import { previewJobs } from './search-statements.ts'

export function createReadPreviews(runner: () => Runner): ReadPreviews {
  return async (ids, maxLength) => {
    if (ids.length === 0) return []
    // One more character shows that there are more.
    const params = { ids: toPlainArrayLiteral(ids), max_length: maxLength + 1 }
    const rows = await runner().run(previewJobs, params)
    return rows.map(({ id, dedup_key, input, steps, open_steps }) => ({
      id,
      dedupKey: dedup_key,
      input: input ?? '',
      isTruncated: input === null || input.length > maxLength,
      steps: documentOf<readonly OpenStep[]>(steps ?? '[]'),
      openSteps: open_steps,
    }))
  }
}
