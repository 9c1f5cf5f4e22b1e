-- compatible-from: 1
--
-- The concurrency of a queue is a count of its leases. Earlier releases leave this column null, so their runs are not counted.

alter table millrace.leases add column if not exists limited_queue text collate "C";

comment on column millrace.leases.limited_queue is 'The queue whose limits count this run, without the group. Null: the queue had no limits at the claim.';
