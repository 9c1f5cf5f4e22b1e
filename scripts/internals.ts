/**
 * Internals for programs of this repository that run in their own process: benchmarks that send the
 * real statements, and workers with a manual clock. The build writes it to `dist/internals.js`, which
 * is not published.
 */

// Using only a part of the main entry point would split its published chunk.
export * from '../src/index.ts'
export { connect } from '../src/client.ts'
export { RECORD_SEPARATOR as SEPARATOR } from '../src/core/json.ts'
export { createManualClock as manualClock } from '../src/core/time/manual-clock.ts'
export { createEngine as engineFor } from '../src/database/connect.ts'
export { PLAN_SETTINGS } from '../src/database/database.ts'
export { KEEP_MEMORY } from '../src/database/drivers/session-settings.ts'
export { createNamespace as namespace } from '../src/database/namespace.ts'
export { bind } from '../src/database/statement.ts'
export { enqueueAlikeJobs, enqueueJob } from '../src/jobs/enqueue/enqueue-statements.ts'
export { openSettings } from '../src/open-options.ts'
export { claimJobs } from '../src/worker/claim/send/claim-statements.ts'
export { completeAlikeRuns } from '../src/worker/settle/complete-statements.ts'
export { probeParams } from '../src/worker/claim/send/due-rows.ts'
