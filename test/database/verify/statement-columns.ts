import { fullStartState, startState } from '../../../src/client-start.ts'
import { sampleClock } from '../../../src/database/connections/clock-sample.ts'
import { describedStatement } from '../../../src/database/verify/describe.ts'
import { requireTransaction } from '../../../src/database/drivers/borrowed/borrowed.ts'
import { cancelJobs, forceCancelJobs } from '../../../src/jobs/change/cancel-statements.ts'
import { cleanUpFinished, countFinished } from '../../../src/jobs/change/cleanup-statements.ts'
import { movePostponed } from '../../../src/worker/claim/send/postponed-jobs.ts'
import * as admission from '../../../src/jobs/dedup/admission-statements.ts'
import { insertUnlessRecorded } from '../../../src/jobs/dedup/record-statements.ts'
import { explainJob } from '../../../src/jobs/inspect/explain-statements.ts'
import { failureGroups } from '../../../src/jobs/stats/failures-statements.ts'
import { retryJobs } from '../../../src/jobs/change/retry-statements.ts'
import {
  readJobOptions,
  writeJobOptions,
} from '../../../src/jobs/change/apply-options-statements.ts'
import { rescheduleJobs } from '../../../src/jobs/change/reschedule-statements.ts'
import { notifyChannel } from '../../../src/channels/channel-statements.ts'
import { cancelledRuns, forcedCancels } from '../../../src/worker/lease/cancel-statements.ts'
import {
  enqueuedJobs,
  enqueueAlikeJobs,
  enqueueJob,
  enqueueJobs,
  enqueueMissingJobs,
  enqueueStartingJob,
  enqueueStartingJobs,
} from '../../../src/jobs/enqueue/enqueue-statements.ts'
import {
  expiredJobs,
  expireJobs,
  pruneJobs,
  trimJournal,
} from '../../../src/jobs/retention-statements.ts'
import {
  jobJournalNewest,
  jobJournalOldest,
  newestJournals,
} from '../../../src/journal/statements.ts'
import { limitLockWait, allowIdling } from '../../../src/database/connections/lock-timeout.ts'
import { publishEvents } from '../../../src/streams/publish/publish-statements.ts'
import { listOutboxes } from '../../../src/outbox/list-statements.ts'
import { orderMessage, sendMessages } from '../../../src/outbox/send-statements.ts'
import { notifyEvents } from '../../../src/jobs/events/event-sender.ts'
import { completeAlikeRuns, completeRuns } from '../../../src/worker/settle/complete-statements.ts'
import {
  STARTED_FIRE,
  CANCELLED,
  CATALOGUE,
  CLAIMED,
  CLAIM_RESULT,
  CLEANED,
  CONSUMER,
  ENDED_HEADS,
  ENTRY,
  EVENT,
  EXPLAINED,
  HALTED,
  HIDDEN,
  HISTORY,
  INDEX_STATE,
  JOB,
  KEY_LOOKUP,
  LISTED_CONSUMER,
  LOST,
  MOVED,
  SCHEDULE,
  SEQUENCED,
  SETTLED,
  SEEK_RESULT,
  STREAM,
  TURNS,
} from '../plans/column-shapes.ts'
import { columnsOf } from './columns-of.ts'
import {
  healthColumns,
  operationColumns,
  listColumns,
  lockColumns,
  statisticsColumns,
} from './operation-columns.ts'
import { transactionColumns } from './transaction-columns.ts'
import { waitColumns } from './wait-columns.ts'
import { workflowColumns } from './workflow-columns.ts'
import * as labels from '../../../src/database/environment/environment-statements.ts'
import * as migrations from '../../../src/database/migrate/migration-statements.ts'
import * as savepoints from '../../../src/database/connections/savepoint.ts'
import * as waiting from '../../../src/jobs/inspect/wait-statements.ts'
import * as inspecting from '../../../src/jobs/inspect/inspect-statements.ts'
import * as dedup from '../../../src/jobs/dedup/dedup-statements.ts'
import * as keys from '../../../src/jobs/dedup/key-statements.ts'
import * as places from '../../../src/jobs/dedup/insert-statements.ts'
import * as reruns from '../../../src/jobs/dedup/rerun-statements.ts'
import * as firing from '../../../src/schedules/fire/fire-statements.ts'
import * as scheduling from '../../../src/schedules/statements.ts'
import * as streamAdmin from '../../../src/streams/inspect/admin-statements.ts'
import * as consumers from '../../../src/streams/consume/consumer-statements.ts'
import * as positions from '../../../src/streams/consume/position-statements.ts'
import * as reading from '../../../src/streams/inspect/read-statements.ts'
import * as sequencing from '../../../src/streams/publish/sequence-statements.ts'
import * as outboxAdmin from '../../../src/outbox/outbox-admin-statements.ts'
import * as turning from '../../../src/outbox/turn-statements.ts'
import * as claiming from '../../../src/worker/claim/send/claim-statements.ts'
import * as looking from '../../../src/worker/claim/discovery/peek-statements.ts'
import * as handles from '../../../src/worker/handles/handle-statements.ts'
import * as leases from '../../../src/worker/lease/lease-statements.ts'
import * as refusing from '../../../src/worker/unreadable/unreadable-statements.ts'
import * as unserved from '../../../src/worker/outdated/unserved-statements.ts'
import * as settling from '../../../src/worker/settle/settle-statements.ts'
import { kindColumns } from './kind-columns.ts'
import { relayColumns } from './relay-columns.ts'
import { triggerColumns } from './trigger-columns.ts'
import { limitColumns } from './limit-columns.ts'
import { scheduleOptions } from '../../../src/schedules/stored-options.ts'
import { messagesAmong } from '../../../src/outbox/message-order.ts'
import { listInstallations } from '../../../src/database/verify/other-installations.ts'

const HELD = { ...MOVED, lease_ends_at: 'float8' } as const
const LAPSED = {
  ...HELD,
  worker: 'text',
  claim: 'int4',
  kind: 'text',
  failures: 'int4',
  has_last_attempt: 'bool',
  started_at: 'float8',
  options: 'text',
} as const

/**
 * The columns of every statement, by its name. The compiler holds this table to the row types of
 * `src`, and the test beside it to the database, so that the two agree: rows are not checked when
 * they come in.
 */
export const COLUMNS: Readonly<Record<string, Readonly<Record<string, string>>>> =
  Object.fromEntries([
    ...waitColumns,
    ...healthColumns,
    ...listColumns,
    ...statisticsColumns,
    ...operationColumns,
    ...workflowColumns,
    ...kindColumns,
    ...relayColumns,
    ...triggerColumns,
    ...limitColumns,
    columnsOf(sampleClock, { database_time: 'float8', loads_citus: 'bool' }),
    columnsOf(describedStatement, { types: 'text' }),
    columnsOf(notifyEvents, { sent: 'int4' }),
    columnsOf(explainJob, EXPLAINED),
    columnsOf(labels.environments, { name: 'text' }),
    columnsOf(labels.currentRole, { role: 'text' }),
    columnsOf(labels.lockEnvironments, { locked: 'text' }),
    columnsOf(labels.labelFirst, {}),
    columnsOf(labels.relabel, { name: 'text' }),
    columnsOf(migrations.lockMigrations, { locked: 'text' }),
    columnsOf(migrations.limitMigration, { limits: 'text' }),
    columnsOf(migrations.lockIndexes, { is_locked: 'bool' }),
    columnsOf(migrations.unlockIndexes, { is_unlocked: 'bool' }),
    columnsOf(migrations.indexStates, INDEX_STATE),
    columnsOf(migrations.liveCatalogue, CATALOGUE),
    columnsOf(startState, CATALOGUE),
    columnsOf(fullStartState, CATALOGUE),
    columnsOf(migrations.migrationHistory, HISTORY),
    columnsOf(migrations.recordMigration, {}),
    columnsOf(migrations.dateMigrations, {}),
    columnsOf(savepoints.setSavepoint, {}),
    columnsOf(savepoints.rollBackToSavepoint, {}),
    columnsOf(savepoints.releaseSavepoint, {}),
    columnsOf(requireTransaction, {}),
    columnsOf(enqueueJobs, { hinted: 'int4' }),
    columnsOf(enqueueAlikeJobs, { hinted: 'int4' }),
    columnsOf(enqueueJob, {}),
    columnsOf(enqueueStartingJobs, { hinted: 'int4' }),
    columnsOf(enqueueStartingJob, {}),
    columnsOf(enqueueMissingJobs, { id: 'text' }),
    columnsOf(enqueuedJobs, { id: 'text' }),
    columnsOf(places.insertKeyedJobs, { id: 'text' }),
    columnsOf(places.insertIndependentJobs, { id: 'text' }),
    columnsOf(dedup.lookUpKeys, KEY_LOOKUP),
    columnsOf(dedup.lookUpKeysWithWorkflows, KEY_LOOKUP),
    columnsOf(places.insertBesideWorkflows, { id: 'text' }),
    columnsOf(dedup.mergeIntoKeys, { job_id: 'text' }),
    columnsOf(newestJournals, ENTRY),
    columnsOf(dedup.mergedRequests, { id: 'text' }),
    columnsOf(keys.lockKeys, { locked: 'int4' }),
    ...[keys.insertThrottled, insertUnlessRecorded].map((each) =>
      columnsOf(each, { asked: 'text', job_id: 'text', is_new: 'bool', created_at: 'float8' }),
    ),
    columnsOf(keys.pruneThrottles, { pruned: 'int4' }),
    columnsOf(reruns.announceRerun, { sent: 'int4' }),
    columnsOf(reruns.releaseReruns, { released: 'int4', waiting: 'bool' }),
    columnsOf(reruns.releaseRerunsOf, { released: 'int4', waiting: 'bool' }),
    columnsOf(admission.checkKeys, { id: 'text', conflict: 'text' }),
    columnsOf(admission.markOvertaken, { id: 'text' }),
    columnsOf(admission.supersedeJobs, CANCELLED),
    columnsOf(admission.confirmStarts, { kind: 'text', dedup_key: 'text' }),
    columnsOf(orderMessage, { sent: 'int4' }),
    columnsOf(sendMessages, { id: 'text' }),
    columnsOf(turning.takeTurns, TURNS),
    columnsOf(turning.endedHeads, ENDED_HEADS),
    columnsOf(outboxAdmin.pruneMessages, { looked_at: 'int4', last: 'text' }),
    columnsOf(outboxAdmin.haltedKeys, HALTED),
    columnsOf(listOutboxes, {
      outbox: 'text',
      waiting: 'float8',
      running: 'float8',
      keys: 'float8',
      halted: 'float8',
      has_more_messages: 'bool',
      has_more_keys: 'bool',
    }),
    columnsOf(messagesAmong, { job_id: 'text', halts: 'bool' }),
    columnsOf(listInstallations, { schema: 'text', prefix: 'text' }),
    columnsOf(outboxAdmin.skipHalted, { id: 'text' }),
    columnsOf(inspecting.getJob, JOB),
    columnsOf(failureGroups, {
      kind: 'text',
      name: 'text',
      message: 'text',
      status: 'text',
      code: 'text',
      runs: 'int4',
      dead: 'int4',
      retrying: 'int4',
      first_at: 'float8',
      last_at: 'float8',
      example: 'text',
      stack: 'text',
      trend: 'text',
      read_until: 'float8',
    }),
    columnsOf(cancelJobs, CANCELLED),
    columnsOf(forceCancelJobs, CANCELLED),
    columnsOf(retryJobs, { job_id: 'text' }),
    columnsOf(readJobOptions, {
      id: 'text',
      state: 'text',
      row_version: 'text',
      queue: 'text',
      failures: 'int4',
      is_repeat: 'bool',
      options: 'text',
      payload: 'text',
    }),
    columnsOf(writeJobOptions, { job_id: 'text' }),
    columnsOf(rescheduleJobs, { job_id: 'text', reason: 'text', expires_first: 'bool' }),
    columnsOf(cleanUpFinished, CLEANED),
    columnsOf(countFinished, CLEANED),
    columnsOf(waiting.endedJobs, { id: 'text' }),
    columnsOf(waiting.announceWaits, { sent: 'int4' }),
    columnsOf(waiting.announceEnds, { sent: 'int4' }),
    columnsOf(cancelledRuns, { ...MOVED, by: 'text', is_forced: 'bool' }),
    columnsOf(trimJournal, { trimmed: 'int4', top: 'text' }),
    columnsOf(pruneJobs, { pruned: 'int4' }),
    columnsOf(expiredJobs, { job_id: 'text', options: 'text' }),
    columnsOf(expireJobs, { job_id: 'text', kind: 'text', queue: 'text', run: 'int4' }),
    columnsOf(jobJournalOldest, ENTRY),
    columnsOf(jobJournalNewest, ENTRY),
    columnsOf(claiming.claimJobs, CLAIM_RESULT),
    columnsOf(claiming.claimJobsWithinCaps, CLAIM_RESULT),
    columnsOf(claiming.claimHandles, CLAIMED),
    columnsOf(claiming.claimedTexts, { payload: 'text', carry: 'text' }),
    columnsOf(looking.dueProbes, { queue: 'text', level: 'int4', lane: 'int4', due_at: 'float8' }),
    columnsOf(looking.waitingPriorities, { queue: 'text', level: 'int4', lane: 'int4' }),
    columnsOf(refusing.refusalsBefore, { job_id: 'text', refusals: 'int4' }),
    columnsOf(refusing.refusedInputs, { kind: 'text', payload: 'text' }),
    columnsOf(refusing.waitingQueues, { queue: 'text' }),
    columnsOf(refusing.freeRefused, { freed: 'int4' }),
    columnsOf(unserved.queuesAndWorkers, { queues: 'text', workers: 'text' }),
    columnsOf(unserved.kindsInQueues, { queue: 'text', jobs: 'text', cursor: 'text' }),
    columnsOf(unserved.stillPending, { id: 'text', queue: 'text', options: 'text' }),
    columnsOf(handles.extendLease, { lease_ends_at: 'float8' }),
    columnsOf(handles.lockLivingLease, { locked: 'int4' }),
    columnsOf(scheduling.listSchedules, SCHEDULE),
    columnsOf(scheduleOptions, { options: 'text', priority: 'int4', expires_after_ms: 'float8' }),
    columnsOf(scheduling.getSchedule, SCHEDULE),
    columnsOf(scheduling.soonestSchedules, SCHEDULE),
    columnsOf(scheduling.registerSchedule, { schedule: 'text' }),
    columnsOf(scheduling.pauseSchedule, { schedule: 'text' }),
    columnsOf(scheduling.resumeSchedule, { schedule: 'text' }),
    columnsOf(scheduling.removeSchedule, { schedule: 'text' }),
    columnsOf(scheduling.undeclaredSchedules, { schedule: 'text' }),
    columnsOf(scheduling.pruneSchedules, { schedule: 'text' }),
    columnsOf(firing.fireSchedules, { schedule: 'text', id: 'text', kind: 'text', queue: 'text' }),
    columnsOf(firing.beginFire, STARTED_FIRE),
    columnsOf(firing.awaitSchedule, { schedule: 'text' }),
    columnsOf(firing.markFires, { schedule: 'text' }),
    columnsOf(publishEvents, { published: 'int4' }),
    columnsOf(sequencing.sequenceEvents, SEQUENCED),
    columnsOf(sequencing.findLateEvent, { place: 'float8', worked: 'float8' }),
    columnsOf(sequencing.waitingStreams, { stream: 'text' }),
    columnsOf(reading.readEvents, EVENT),
    columnsOf(reading.readEventsOfKey, EVENT),
    columnsOf(consumers.insertConsumer, { consumer: 'text' }),
    columnsOf(consumers.takeConsumer, { token: 'float8' }),
    columnsOf(consumers.readConsumer, CONSUMER),
    columnsOf(consumers.renewConsumer, { lease_ends_at: 'float8' }),
    columnsOf(consumers.releaseConsumer, { freed: 'int4' }),
    columnsOf(consumers.moveConsumer, { token: 'float8' }),
    columnsOf(consumers.saveOffset, { head: 'float8', is_saved: 'bool' }),
    columnsOf(positions.streamEnds, { first: 'float8', head: 'float8' }),
    columnsOf(positions.firstEventSince, { event_offset: 'float8', looked_until: 'float8' }),
    columnsOf(positions.eventOffsetOf, { event_offset: 'float8' }),
    columnsOf(streamAdmin.listStreams, STREAM),
    columnsOf(streamAdmin.listConsumers, LISTED_CONSUMER),
    columnsOf(streamAdmin.deleteConsumer, { consumer: 'text' }),
    columnsOf(streamAdmin.trimEvents, { removed: 'int4', looked_until: 'float8' }),
    columnsOf(looking.nextDue, { due_at: 'float8', has_groups: 'bool' }),
    columnsOf(looking.pollAll, {
      due_at: 'float8',
      has_groups: 'bool',
      queues: 'text',
      fire_at: 'float8',
    }),
    columnsOf(looking.seekQueues, SEEK_RESULT),
    columnsOf(looking.nextDueByQueue, { queue: 'text', due_at: 'float8' }),
    columnsOf(looking.scanBeforePositions, HIDDEN),
    columnsOf(leases.renewLeases, HELD),
    columnsOf(leases.heldLeases, { ...HELD, claim: 'int4' }),
    columnsOf(leases.lapsedLeases, LAPSED),
    columnsOf(leases.strayLeases, LAPSED),
    columnsOf(leases.lostTogether, LOST),
    columnsOf(leases.checkWaitingJobs, { job_id: 'text', is_held: 'bool', expires_at: 'float8' }),
    columnsOf(leases.countCrashes, { job_id: 'text', crashes: 'int4' }),
    columnsOf(forcedCancels, { job_id: 'text', run: 'int4', by: 'text', why: 'text' }),
    ...transactionColumns,
    columnsOf(leases.saveCarry, { job_id: 'text' }),
    columnsOf(leases.saveProgress, { job_id: 'text' }),
    columnsOf(limitLockWait, { bound: 'text' }),
    columnsOf(allowIdling, { bound: 'text' }),
    columnsOf(completeRuns, { applied: 'int4', told: 'text', named: 'text' }),
    columnsOf(completeAlikeRuns, { applied: 'int4', told: 'text', named: 'text' }),
    columnsOf(settling.settleRuns, { applied: 'int4', told: 'text', named: 'text' }),
    columnsOf(settling.settleRun, SETTLED),
    columnsOf(settling.settledRuns, { id: 'text', run: 'int4' }),
    columnsOf(settling.recoverRuns, SETTLED),
    columnsOf(movePostponed, { sent: 'int4' }),
    ...lockColumns,
    columnsOf(notifyChannel, { sent: 'int4' }),
  ])
