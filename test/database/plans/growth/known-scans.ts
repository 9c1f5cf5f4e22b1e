/** `statement on table`: the scans that remain if the planner expects no rows (ADR 5), with the reason. */
export const SCANS_WITH_NO_ROWS: Readonly<Record<string, string>> = {
  'matching_jobs on ready': 'a range of ids, not a lookup: sorts the pending jobs for each page',
  'list_jobs_oldest on ready': 'the same',
  'list_jobs_newest on ready': 'the same',
  'list_by_kind_oldest on ready': 'the same',
  'list_by_kind_newest on ready': 'the same',
  'list_by_queue_oldest on ready': 'the same',
  'list_by_queue_newest on ready': 'the same',
}
