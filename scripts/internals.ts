/**
 * Internals for programs of this repository that run in their own process: benchmarks that send the
 * real statements, workers with a manual clock, and the last release's tests (see
 * `test/release/build-exports.ts`). The build writes it to `dist/internals.js`, which is not published.
 */

// Using only a part of the main entry point would split its published chunk.
export * from '../src/index.ts'
export { connect } from '../src/client.ts'
export { jobChannel } from '../src/core/contracts/job-events.ts'
export { noticeChannel, runChannel, statementChannel } from '../src/core/contracts/telemetry.ts'
export { createId } from '../src/core/id.ts'
export { RECORD_SEPARATOR as SEPARATOR } from '../src/core/json.ts'
export { RELEASE } from '../src/core/packed-release.ts'
export { instantText } from '../src/core/time/instant-text.ts'
export { createManualClock as manualClock } from '../src/core/time/manual-clock.ts'
export { createEngine as engineFor } from '../src/database/connect.ts'
export { PLAN_SETTINGS } from '../src/database/database.ts'
export { startPglite } from '../src/database/drivers/pglite/start-pglite.ts'
export { CONNECTION_INFO, KEEP_MEMORY } from '../src/database/drivers/session-settings.ts'
export { createNamespace as namespace, quoted } from '../src/database/namespace.ts'
export { bind, definedStatements } from '../src/database/statement.ts'
export { createFleet } from '../src/fleet/open-fleet.ts'
export { enqueueAlikeJobs, enqueueJob } from '../src/jobs/enqueue/enqueue-statements.ts'
export { openSettings } from '../src/open-options.ts'
export { claimJobs } from '../src/worker/claim/send/claim-statements.ts'
export { completeAlikeRuns } from '../src/worker/settle/complete-statements.ts'
export { probeParams } from '../src/worker/claim/send/due-rows.ts'

/**
 * Replaces `acquireSchema`, whose import would split the published chunk of `millrace/testing`. The release's
 * tests only use it to migrate a schema in advance. With this one, `testMill` migrates its own.
 */
export function unusedSchema(): { readonly schema: string; release(): void } {
  return { schema: 'unused', release() {} }
}
