import { RECORD_SEPARATOR } from '../../../src/core/json.ts'
import { matchingJobs, statesOfJobs } from '../../../src/jobs/change/bulk-statements.ts'
import { cancelJobs, forceCancelJobs } from '../../../src/jobs/change/cancel-statements.ts'
import { cleanUpFinished, countFinished } from '../../../src/jobs/change/cleanup-statements.ts'
import { retryJobs } from '../../../src/jobs/change/retry-statements.ts'
import {
  readJobOptions,
  writeJobOptions,
} from '../../../src/jobs/change/apply-options-statements.ts'
import { rescheduleJobs } from '../../../src/jobs/change/reschedule-statements.ts'
import { filterParams } from '../../../src/jobs/inspect/list/filter.ts'
import { endedJobs } from '../../../src/jobs/inspect/wait/wait-statements.ts'
import { cancelledRuns } from '../../../src/worker/lease/cancel-statements.ts'
import {
  checkKeys,
  markOvertaken,
  supersedeJobs,
  unmarkOvertaken,
} from '../../../src/jobs/dedup/admission-statements.ts'
import { lookUpKeys, mergeIntoKeys } from '../../../src/jobs/dedup/dedup-statements.ts'
import {
  enqueuedJobs,
  enqueueAlikeJobs,
  enqueueJob,
  enqueueJobs,
  enqueueMissingJobs,
  enqueueStartingJob,
  enqueueStartingJobs,
} from '../../../src/jobs/enqueue/enqueue-statements.ts'
import { getJob, listAllJobs } from '../../../src/jobs/inspect/inspect-statements.ts'
import {
  pruneThrottles,
  insertThrottled,
  insertUnlessRecorded,
} from '../../../src/jobs/dedup/key-statements.ts'
import {
  insertIndependentJobs,
  insertInTurn,
  insertKeyedJobs,
} from '../../../src/jobs/dedup/insert-statements.ts'
import { releaseReruns, releaseRerunsOf } from '../../../src/jobs/dedup/rerun-statements.ts'
import {
  expiredJobs,
  expireJobs,
  pruneJobs,
  trimJournal,
} from '../../../src/jobs/retention-statements.ts'
import { jobJournalNewest, jobJournalOldest } from '../../../src/journal/statements.ts'
import {
  claimHandles,
  claimJobs,
  claimJobsWithinCaps,
} from '../../../src/worker/claim/send/claim-statements.ts'
import {
  scanBeforePositions,
  nextDue,
  dueProbes,
  waitingPriorities,
} from '../../../src/worker/claim/discovery/peek-statements.ts'
import { extendLease, lockLivingLease } from '../../../src/worker/handles/handle-statements.ts'
import {
  heldLeases,
  lapsedLeases,
  renewExpiredLease,
  renewLeases,
} from '../../../src/worker/lease/lease-statements.ts'
import {
  recoverRuns,
  settledRuns,
  settleRun,
  settleRuns,
} from '../../../src/worker/settle/settle-statements.ts'
import { completeAlikeRuns, completeRuns } from '../../../src/worker/settle/complete-statements.ts'
import { movePostponed } from '../../../src/worker/claim/send/postponed-jobs.ts'
import { LOCK_SAMPLES } from './lock-plan-samples.ts'
import { hot, rare } from './plan-sample.ts'
import type { PlanSample } from './plan-sample.ts'
import { SCHEDULE_SAMPLES } from './schedule-plan-samples.ts'
import { SEEK_SAMPLES } from './seek-plan-samples.ts'
import { SEEDED_AT, seededId } from '../../support/seed.ts'
import { probeParams } from '../../../src/worker/claim/send/due-rows.ts'

const now = SEEDED_AT
const LEVELS = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]
const probes = probeParams(
  LEVELS.map((level) => ({
    turn: 0,
    queue: 'default',
    level,
    kindSet: 0,
    kinds: ['greet'],
    mark_due: '-infinity',
    mark_id: '',
    most: 500,
    kindSetMax: 500,
    queue_most: 500,
  })),
)
// Four priorities in turn, as a claim for forty slots has them.
const sharedProbes = probeParams(
  [30, 7, 2, 1].map((most, level) => ({
    turn: 0,
    queue: 'default',
    level,
    kindSet: 0,
    kinds: ['greet'],
    mark_due: '-infinity',
    mark_id: '',
    most,
    kindSetMax: 40,
    queue_most: 40,
    places: Array.from({ length: most }, (_, index) => index + 1),
  })),
)
const numbers = Array.from({ length: 200 }, (_, index) => index + 1)
const runs = JSON.stringify(numbers.map((each) => ({ id: seededId('H', each), run: 1 })))
const fates = JSON.stringify(
  numbers.map((each) => ({
    id: seededId('H', each),
    run: 1,
    worker: 'worker 1',
    outcome: 'completed',
  })),
)
const requests = JSON.stringify(
  numbers.map((each) => ({
    id: `02${String(each).padStart(24, '0')}`,
    kind: 'greet',
    queue: 'default',
    payload: '{"n":1}',
    priority: 5,
    lease_ms: 60_000,
  })),
)
const newIds = `{${numbers.map((each) => `02${String(each).padStart(24, '0')}`).join(',')}}`
const payloads = numbers.map(() => '{"n":1}').join(RECORD_SEPARATOR)
const alike = {
  kind: 'greet',
  queue: 'default',
  priority: 5,
  options: null,
  lease_ms: 60_000,
  due_at: now,
  expires_at: null,
  hint: null,
  now,
}
const ids = (group: 'R' | 'H' | 'F'): string =>
  `{${numbers.map((each) => seededId(group, each)).join(',')}}`
const expired = JSON.stringify(numbers.map((each) => ({ id: seededId('R', each), keep_ms: 1_000 })))

const worker = 'worker 1'
const runOf = { id: seededId('H', 1), run: 1 }
const usual = {
  usual_kind: 'greet',
  usual_queue: 'default',
  usual_priority: 5,
  usual_lease_ms: 60_000,
  usual_options: null,
}
const claim = { ...probes, most: 500, idle: 10, claim: 1, worker, now, due_before: now, ...usual }
const settle = { follow_ups: '[]', fates, worker, hint_until: now, now }
const list = {
  ...filterParams({}),
  after: '',
  before: '8',
  bound: 20_000,
  most: 101,
  bodies: true,
  ids: null,
  skip: 0,
  with_indexes: false,
  now,
}
const keyed = (count: number): string =>
  JSON.stringify(
    numbers.slice(0, count).map((each) => ({
      id: `02${String(each).padStart(24, '0')}`,
      dedup_key: `key ${each}`,
      kind: 'greet',
      queue: 'default',
      payload: '{"n":1}',
      priority: 5,
      lease_ms: 60_000,
    })),
  )
const keyedRequests = keyed(200)
const key = { kind: 'greet', dedup_key: 'key 1' }
const requestTimes = { asked_at: now, hint_until: now, now }
const merges = JSON.stringify(
  numbers.slice(0, 100).map((each) => ({
    queue: 'default',
    payload: '{}',
    priority: 5,
    lease_ms: 60_000,
    job_id: seededId('R', each),
    row_place: `(0,${each})`,
    row_version: '1',
    entries: [{ asked: `02${String(each).padStart(24, '0')}`, decision: 'merge', failures: 0 }],
    carry: '{}',
  })),
)
const SUCCESSOR = [
  'journal_job',
  'jobs_pkey',
  'jobs_inputs',
  'ready_pkey',
  'leases_pkey',
  'finished_pkey',
  'steps_pkey',
]
const KEY_LOOKUP = ['jobs_pkey', 'journal_asked', 'leases_key', 'ready_key', 'carries_pkey']
const CLAIM = ['ready_claim', 'leases_pkey', 'jobs_pkey', 'carries_pkey']
const STATE_TABLES = ['ready_pkey', 'leases_pkey', 'finished_pkey']
const RECORD = [...STATE_TABLES, 'jobs_pkey', 'carries_pkey']
const LISTED = [...RECORD, 'children_pkey', 'finished_rare']
const CATALOGUE = ['pg_type_oid_index', 'pg_index_indrelid_index']
const CANCEL = ['ready_pkey', 'leases_pkey', 'jobs_pkey', 'outbox_line_pkey']
const JOURNAL = ['journal_job', 'finished_pkey']
const entries = { job_id: seededId('F', 1), after: '-1', before: null, most: 101 }
const mayRead = ['journal_pkey']
const cancelled = { states: '{pending,running}', by: null, why: null, now }
const decision = { by: null, why: null, hint_until: now, now }
const moved = { due_at: now, delay_ms: null, priority: 1, queue: 'other', ...decision }
const cleanup = {
  states: '{completed}',
  before: now,
  kind: null,
  after: '',
  bound: 1_000,
}

export const SAMPLES: readonly PlanSample[] = [
  hot(claimJobs, claim, CLAIM),
  hot(claimJobsWithinCaps, claim, CLAIM),
  hot(claimJobsWithinCaps, { ...claim, ...sharedProbes }, CLAIM),
  hot(claimHandles, { ...claim, lease_ms: null }, CLAIM),
  hot(dueProbes, { ...probes, now }, ['ready_claim']),
  hot(waitingPriorities, { ...probes, now }, ['ready_claim']),
  hot(extendLease, { ...runOf, worker, extend_ms: 60_000, now }, ['leases_pkey']),
  hot(nextDue, { ...probes, now }, ['ready_claim']),
  hot(scanBeforePositions, { ...probes, now }, ['ready_claim']),
  hot(completeRuns, settle, ['leases_pkey']),
  hot(completeAlikeRuns, { ids: ids('H'), run: 1, keep_ms: 1_000, worker, now }, ['leases_pkey']),
  hot(settleRuns, settle, ['leases_pkey']),
  hot(settleRun, settle, ['leases_pkey']),
  rare(recoverRuns, { ...settle, recovered_by: worker, lapsed_before: now }, [
    'leases_pkey',
    'finished_pkey',
  ]),
  hot(renewLeases, { runs, worker, now }, ['leases_pkey']),
  rare(renewExpiredLease, { ...runOf, worker, now }, ['leases_pkey']),
  hot(heldLeases, { runs, worker }, ['leases_pkey']),
  hot(lapsedLeases, { mark: '-infinity', until: now, most: 500 }, ['leases_end', 'jobs_pkey']),
  hot(enqueueJobs, { asks: requests, hint_until: now, now }, []),
  hot(enqueueAlikeJobs, { ids: newIds, payloads, ...alike }, []),
  hot(enqueueJob, { id: seededId('R', 1), payload: '{}', ...alike }, []),
  hot(enqueueStartingJobs, { asks: requests, hint_until: now, now }, []),
  hot(enqueueStartingJob, { id: seededId('R', 1), payload: '{}', worker, ...alike }, []),
  hot(enqueueMissingJobs, { asks: requests, hint_until: now, now }, []),
  hot(insertKeyedJobs, { asks: keyedRequests, ...requestTimes }, [
    'jobs_inputs',
    'ready_key',
    'leases_key',
    'jobs_pkey',
    'journal_asked',
  ]),
  hot(insertIndependentJobs, { asks: keyedRequests, ...requestTimes }, []),
  hot(insertInTurn, { asks: keyedRequests, ...requestTimes }, ['jobs_inputs']),
  hot(lookUpKeys, { asks: keyed(100), with_groups: true, now }, [
    ...KEY_LOOKUP,
    'jobs_inputs',
    'journal_job',
  ]),
  {
    // The row itself is found by its physical location.
    ...hot(mergeIntoKeys, { merges, ...requestTimes }, [
      'jobs_pkey',
      'jobs_inputs',
      'journal_asked',
    ]),
    mayRead: ['ready_pkey', 'carries_pkey'],
  },
  {
    ...hot(insertThrottled, { asks: keyedRequests, with_groups: true, ...requestTimes }, [
      'jobs_pkey',
      'throttles_pkey',
    ]),
    mayRead: ['finished_pkey', 'leases_pkey', 'ready_key'],
  },
  hot(insertUnlessRecorded, { asks: keyedRequests, with_groups: true, ...requestTimes }, [
    'jobs_pkey',
    'jobs_key',
  ]),
  hot(checkKeys, { ids: ids('H'), now }, [...SUCCESSOR, 'jobs_key', 'leases_key', 'ready_key']),
  hot(supersedeJobs, { ids: ids('R'), now }, [...SUCCESSOR, 'carries_pkey']),
  hot(unmarkOvertaken, { ids: ids('H'), now }, [
    'jobs_pkey',
    'jobs_inputs',
    'journal_job',
    'leases_pkey',
    'finished_pkey',
    'ready_pkey',
  ]),
  hot(markOvertaken, { ids: ids('H') }, ['jobs_pkey', 'jobs_inputs', 'finished_pkey']),
  rare(movePostponed, { changes: runs, hint_until: now }, ['ready_pkey']),
  rare(pruneThrottles, { most: 1_000, now }, ['throttles_until']),
  rare(releaseReruns, { hint_until: now, now }, [
    'journal_job',
    'ready_claim',
    'ready_pkey',
    'ready_rerun',
    'leases_key',
    'jobs_pkey',
  ]),
  rare(releaseRerunsOf, { keys: JSON.stringify([key]), hint_until: now, now }, [
    'journal_job',
    'ready_claim',
    'ready_pkey',
    'ready_rerun',
    'leases_key',
    'jobs_pkey',
  ]),
  hot(enqueuedJobs, { ids: ids('R'), asked_at: now }, ['jobs_pkey']),
  hot(pruneJobs, { most: 1_000, now }, [
    'outbox_line_pkey',
    'finished_prune',
    'journal_job',
    'jobs_pkey',
    'carries_pkey',
  ]),
  hot(expiredJobs, { most: 1_000, now }, ['ready_expiry', 'jobs_pkey']),
  hot(expireJobs, { jobs: expired, now }, ['ready_pkey']),
  rare(lockLivingLease, { ...runOf, worker, now }, ['leases_pkey']),
  rare(settledRuns, { runs, worker }, ['finished_pkey', 'journal_job']),
  rare(statesOfJobs, { ids: ids('F') }, ['ready_pkey', 'leases_pkey', 'finished_pkey']),
  rare(
    retryJobs,
    {
      ids: ids('F'),
      states: '{dead,cancelled}',
      plans: '[]',
      is_forced: false,
      discards_signals: false,
      keeps_time: true,
      keeps_refusal: false,
      ...decision,
    },
    ['finished_pkey', 'jobs_pkey', 'outbox_line_pkey', 'outbox_heads_pkey'],
  ),
  hot(cancelledRuns, { worker }, ['leases_cancel']),
  {
    ...rare(matchingJobs, { ...list, asks_body: true, failed_after: '2025-01-01T00:00:00Z' }, [
      ...STATE_TABLES,
      'finished_rare',
      'jobs_pkey',
      'journal_job',
    ]),
    mayRead: ['children_pkey', 'steps_pkey'],
  },
  rare(cancelJobs, { ...cancelled, ids: ids('R') }, CANCEL),
  rare(forceCancelJobs, { ...cancelled, ids: ids('H') }, CANCEL),
  rare(readJobOptions, { ids: ids('R'), states: '{pending}', with_input: true }, [
    ...STATE_TABLES,
    'jobs_pkey',
  ]),
  rare(writeJobOptions, { ...moved, updates: '{}' }, ['ready_pkey', 'finished_pkey', 'jobs_pkey']),
  rare(rescheduleJobs, { ...moved, ids: ids('R'), states: '{pending}' }, [
    'ready_pkey',
    'jobs_pkey',
    'outbox_line_pkey',
  ]),
  rare(cleanUpFinished, cleanup, [
    'finished_pkey',
    'outbox_line_pkey',
    'journal_job',
    'jobs_pkey',
    'carries_pkey',
  ]),
  rare(countFinished, cleanup, ['finished_pkey', 'outbox_line_pkey']),
  rare(endedJobs, { ids: ids('H') }, ['ready_pkey', 'leases_pkey']),
  rare(trimJournal, { after: '0', keep: 1_000, most: 1_000 }, ['journal_pkey', 'journal_job']),
  rare(getJob, { id: seededId('F', 1), now }, [...RECORD, 'children_pkey', 'outputs_pkey']),
  { ...rare(listAllJobs.oldest, list, LISTED), mayRead: [...CATALOGUE, 'steps_pkey'] },
  { ...rare(listAllJobs.newest, list, LISTED), mayRead: [...CATALOGUE, 'steps_pkey'] },
  { ...rare(jobJournalOldest, entries, JOURNAL), mayRead },
  { ...rare(jobJournalNewest, entries, JOURNAL), mayRead },
  ...LOCK_SAMPLES,
  ...SCHEDULE_SAMPLES,
  ...SEEK_SAMPLES,
]
