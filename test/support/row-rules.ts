/**
 * Constraints for the rows of the hot tables. In production they do not exist, because the server
 * would read and plan such checks again for each statement (migrations 0008 to 0011). The tables of
 * tests have them, so that they check everything that the package writes in a test.
 */
export const ROW_RULES: string = `
alter table jobs
  add constraint jobs_priority check (priority between 0 and 9),
  add constraint jobs_boundary check ((schedule is null) = (boundary is null));
alter table ready
  add constraint ready_priority check (priority between 0 and 9),
  add constraint ready_lease check (lease_ms > 0),
  add constraint ready_counts check (run >= 0 and failures >= 0),
  add constraint ready_reason check (
    reason in ('retry', 'pause', 'release', 'recover', 'redrive', 'rerun', 'line', 'suspend')
  );
alter table leases
  add constraint leases_run check (run > 0);
alter table finished
  add constraint finished_state check (state in ('completed', 'dead', 'cancelled')),
  add constraint finished_reason check (
    (state = 'dead') = (reason is not null) and reason in ('failed', 'gave-up', 'expired', 'undecodable')
  );`
