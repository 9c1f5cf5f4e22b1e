import { runSql } from './sql.ts'

/**
 * Throws unless the database has exactly this many jobs, all of them completed. A worker that got
 * no processor time may have released prefetched jobs, but no other run may come before the last
 * one.
 */
export async function expectAllCompleted(url: string, jobs: number): Promise<void> {
  const [counts] = await runSql(
    url,
    `select
       (select count(*)::int from millrace.jobs) as jobs,
       count(*) filter (where state = 'completed')::int as completed,
       coalesce(sum(run - 1), 0)::int as earlier_runs,
       (select count(*)::int from millrace.journal where outcome = 'released') as handed_back
     from millrace.finished`,
  )
  const areDone = counts?.['jobs'] === jobs && counts['completed'] === jobs
  if (areDone && counts['earlier_runs'] === counts['handed_back']) return
  throw new Error(`${jobs} jobs were drained, but there are: ${JSON.stringify(counts)}`)
}
