import { sqlHasOption, WITH_FREE_KEY } from '../../core/job-options.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { unlistedStatement } from '../../database/statement.ts'
import { isUnneeded, neededBy } from '../../jobs/retention-statements.ts'

/**
 * Frees the dedup keys of the records that `prune_jobs` would delete now. They stay, with their keys, so that the test can
 * read and list them.
 */
export async function freeKeys(runner: Runner): Promise<void> {
  await runner.run(markFreeKeys, {})
}

const markFreeKeys = unlistedStatement<Record<string, never>, never>(
  'free_keys',
  `
with due as materialized (
  select j.id
  from millrace.jobs j
  cross join lateral (select * from millrace.finished f where f.job_id = j.id limit 1) f
  where j.dedup_key is not null and not ${sqlHasOption('isKeyFree', 'j')}
    and f.prune_at < $now::text::timestamptz and ${isUnneeded('f')} and ${neededBy('f')} is null
  for no key update of j skip locked
)
update millrace.jobs
set options = ${WITH_FREE_KEY}
where id = any (array(select id from due))`,
)
