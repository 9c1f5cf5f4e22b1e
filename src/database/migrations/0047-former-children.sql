-- compatible-from: 1
--
-- A child can outlive its row in children: the parent is deleted, restarts, or repeats the call. A retry and an erasure
-- still need to know who called it.

create table millrace.former_children (
  child_id text collate "C" not null,
  parent_id text collate "C" not null,
  is_caught boolean not null,
  is_copy boolean not null default false,
  constraint {{former_children_pkey}} primary key (child_id)
);

create index {{former_children_parent}} on millrace.former_children (parent_id, child_id);

comment on table millrace.former_children is
  'One row per child whose parent was deleted, has restarted, or has repeated the call. It stays while the child or one of its descendants has a record.';
comment on column millrace.former_children.child_id is 'The job that was called.';
comment on column millrace.former_children.parent_id is 'The workflow.';
comment on column millrace.former_children.is_caught is
  'Whether the child did not complete, and the workflow continued without it.';
comment on column millrace.former_children.is_copy is
  'Whether the row instead links a job from `jobs.copy` to its original, so that an erasure can report it.';
comment on index millrace.former_children_pkey is 'retriable_jobs finds the former parent of a job.';
comment on index millrace.former_children_parent is 'Finds the descendants of a job for `jobs.remove`.';
