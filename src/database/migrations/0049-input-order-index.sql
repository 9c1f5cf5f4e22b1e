-- compatible-from: 1
--
-- Partial, so that jobs without a dedup key do not pay for it.

create index if not exists {{jobs_inputs}} on millrace.jobs (kind, dedup_key, input_at, id) where input_at is not null;

comment on index millrace.jobs_inputs is 'Finds the newer and older inputs of a dedup key.';
