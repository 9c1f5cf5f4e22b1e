const PRO = 'BullMQ Pro is not on npm.'
const DOCUMENTED = "The feature table takes this from the peer's package or documentation."
const NO_SERVER =
  "Inngest's server decides this. It is not on npm, and Inngest's test engine only returns what a test tells it."

const FEATURES = [
  'Storage',
  'Concurrency limit per tenant',
  'Cron time zones',
  'Crash recovery',
  'Dashboard',
]

/** The rows of the guides that have no scenario, by peer, each with the reason. */
export const EXEMPTIONS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'pg-boss': because(DOCUMENTED, [
    ...FEATURES,
    'Commit writes with the job',
    'Workflows',
    'Global rate limit',
  ]),
  'graphile-worker': because(DOCUMENTED, FEATURES),
  BullMQ: {
    ...because(DOCUMENTED, [...FEATURES, 'Workflows']),
    '`lifo`': 'Millrace has nothing to compare it with.',
    ...because(
      'It names another mechanism, which has its own tests, and claims no equal behaviour.',
      [
        "`worker.on('completed')`, to start more work",
        "`worker.on('failed')`, after the last attempt",
        "`worker.on('failed')`, to report each error",
        '`worker.on(…)`, for logs and metrics',
        "`worker.on('error')`",
        '`QueueEvents`, for one job',
        '`QueueEvents`, for all jobs',
      ],
    ),
    ...because(PRO, [
      'Round-robin between tenants',
      'Batch handlers',
      'Pro: `group: { id }`',
      "Pro: the worker's `group.concurrency`, `group.limit`",
      'Pro: `setGroupConcurrency`, `setGroupRateLimit`',
      'Pro: `rateLimitGroup`',
      'Pro: `pauseGroup`, `resumeGroup`',
      'Pro: `batch: { size, timeout, groupAffinity }`',
      'Pro: `setAsFailed`',
    ]),
  },
  DBOS: {
    ...because(DOCUMENTED, [
      ...FEATURES,
      'Enqueue in your transaction',
      'Commit writes with the job',
      'Workflows',
      'Global concurrency',
      'Global rate limit',
      'Round-robin between tenants',
      'Default attempts',
      'Completed jobs, by default',
      'Jobs in one queue',
      'Priority',
    ]),
    'data source transaction':
      'The data sources that were tried (postgres 4.24, Prisma 5.1) call functions that DBOS 5.3 no longer has.',
  },
  Inngest: because(NO_SERVER, [
    '`inngest.send`',
    '`step.sleep`',
    '`step.waitForEvent`',
    'a matching event',
    '`retries` + 1',
    '`onFailure`',
    '`step.invoke`',
    '`idempotency`',
    '`concurrency`',
    '`throttle`',
    '`key` of `concurrency` or `throttle`',
    'limits with a `key`',
    '`rateLimit`, which skips events',
    '`batchEvents`: `maxSize`, `timeout`, `key`',
  ]),
}

function because(reason: string, rows: readonly string[]): Record<string, string> {
  return Object.fromEntries(rows.map((row) => [row, reason]))
}
