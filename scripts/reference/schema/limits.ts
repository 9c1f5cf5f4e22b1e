import type { RelationDescriptions } from './text.ts'

const QUEUE = 'The queue, or the queue, U+001F and a group.'

export const LIMIT_TABLES: RelationDescriptions = {
  kinds: {
    about: 'The declaration that applies to each published kind.',
    columns: {
      kind: 'The name of the kind or outbox.',
      declaration: 'A copy from `kind_declarations`, so that producers read one row.',
      declaration_id: 'Its id in `kind_declarations`.',
    },
  },
  kind_declarations: {
    about: 'Each distinct declaration of a kind.',
    columns: {
      id: 'A hash of the name and the declaration.',
      kind: 'The name of the kind or outbox.',
      declaration: 'Constant options, limits, hooks, and the names of computed options.',
      version: 'The order of first appearance within the kind.',
      appeared_at: 'When it was first published.',
    },
    indexes: { kind_versions: 'Finds the declarations of a kind.' },
  },
  kind_publishers: {
    about: 'The live workers and one-off processes, with what they declare.',
    columns: {
      worker: 'Host, process id and a random part.',
      declaration_ids: 'Its rows in `kind_declarations`.',
      is_one_off: 'It runs until it is idle, or uses `mill.claim`.',
      seen_at: 'Its last report.',
      missed_at: 'When another process found its report overdue. Null: none has.',
      sees_conflict: 'Some live processes disagree, so all report more often.',
    },
  },
  legacy_limits: {
    about: 'The limits that workers of release 0.2.0 declare. They publish no kinds.',
    columns: {
      queue: 'The limited queue.',
      kind: 'The kind that declares the limits.',
      limits: 'As in `queue_limits.declared`.',
      declared_at: 'When such a worker last declared them.',
    },
  },
  queue_limits: {
    about:
      'The limits and the hold of a queue or a group. A row makes a queue limited, and a group has one only if its queue does.',
    columns: {
      queue: QUEUE,
      declared: 'The limits from the code: `concurrency`, `rate`, `groupConcurrency`, `groupRate`.',
      declared_by: 'The kinds that declare them.',
      override: 'The limits from `queues.limit`. Each field replaces the declared one.',
      override_by: 'Who set the override.',
      override_why: 'Why it was set.',
      held_until: 'No job starts before this time, because a run threw `RateLimited`.',
      changed_at:
        'In the row of a queue, it increases with each change to the limits of the queue or its groups.',
      used_at:
        'When the row was last written. An empty row is kept for at least ten minutes after that.',
    },
    indexes: { queue_limits_queues: 'Lists the limited queues without reading their groups.' },
  },
  limit_usage: {
    about:
      'The token bucket of a limited queue, or of a group with a rate. Each claim that takes jobs replaces the row.',
    columns: {
      queue: QUEUE,
      version: 'One more than in the row that it replaced.',
      tokens: 'The tokens in the bucket at `counted_at`. Infinity without a rate.',
      counted_at: 'The time of the last claim that took jobs.',
      first_lease_end: 'No counted lease of the queue ends earlier, so the count starts here.',
      prune_at: 'When the row may be deleted: ten minutes after the bucket has refilled.',
    },
  },
}
