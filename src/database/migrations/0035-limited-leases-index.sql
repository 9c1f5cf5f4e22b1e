-- compatible-from: 1
--
-- Partial, so that jobs of queues without limits do not pay for it.

create index if not exists {{leases_limited}} on millrace.leases (limited_queue, lease_ends_at) where limited_queue is not null;

comment on index millrace.leases_limited is 'queue_capacity counts the running jobs of a queue and its groups.';
