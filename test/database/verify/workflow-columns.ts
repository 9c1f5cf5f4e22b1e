import { hooksAmong } from '../../../src/jobs/change/cancel-statements.ts'
import { relatedJobs } from '../../../src/jobs/change/related-jobs.ts'
import { matchingCarries, matchingFollowUps } from '../../../src/jobs/change/saved-follow-ups.ts'
import { retriableJobs } from '../../../src/jobs/change/retry-statements.ts'
import { awaitedSteps } from '../../../src/jobs/inspect/wait-statements.ts'
import { nextRun } from '../../../src/worker/inspect/stored-run.ts'
import { markHandled } from '../../../src/worker/steps/handled-failures.ts'
import * as followUps from '../../../src/worker/follow-ups/follow-up-statements.ts'
import * as children from '../../../src/jobs/workflow/child-statements.ts'
import { sendSignals, wakeAgain, wakeJobs } from '../../../src/jobs/workflow/signal-statements.ts'
import * as steps from '../../../src/worker/steps/step-statements.ts'
import {
  checkSuspensions,
  releaseSuspensions,
} from '../../../src/worker/maintenance/suspensions.ts'
import { restartJob } from '../../../src/worker/settle/restart.ts'
import {
  detachLinks,
  moveLinks,
  readChildInputs,
  reopenChildren,
} from '../../../src/worker/steps/reopen-statements.ts'
import { columnsOf } from './columns-of.ts'
import type { Described } from './columns-of.ts'

const SAVED = { job_id: 'text', run: 'int4', name: 'text' } as const
const RELATIVES = { children: 'text', parents: 'text' } as const

/** The columns of the statements that run workflows. */
export const workflowColumns: readonly Described[] = [
  columnsOf(sendSignals, { matched: 'int4', applied: 'int4', stored: 'int4' }),
  columnsOf(awaitedSteps, {
    index: 'int4',
    has_job: 'bool',
    state: 'text',
    outcome: 'text',
    type: 'text',
    value: 'text',
    child_kind: 'text',
    names: 'text',
  }),
  columnsOf(markHandled, { job_id: 'text' }),
  columnsOf(retriableJobs, {
    job_id: 'text',
    kind: 'text',
    run: 'int4',
    error: 'text',
    steps: 'text',
    has_key: 'bool',
    hook_id: 'text',
    hook_run: 'int4',
    hook_state: 'text',
    is_obsolete: 'bool',
    is_cleaned_up: 'bool',
    ancestors: 'text',
    callers: 'text',
  }),
  columnsOf(relatedJobs, {
    root: 'text',
    id: 'text',
    depth: 'int4',
    is_hook: 'bool',
    state: 'text',
  }),
  columnsOf(matchingCarries, { job_id: 'text', is_match: 'bool' }),
  columnsOf(matchingFollowUps, {
    job_id: 'text',
    run: 'int4',
    first_call: 'int4',
    matches: 'text',
  }),
  columnsOf(hooksAmong, { id: 'text' }),
  columnsOf(restartJob, { child_id: 'text' }),
  columnsOf(checkSuspensions, { deleted: 'int4', has_any: 'bool' }),
  columnsOf(releaseSuspensions, {}),
  columnsOf(wakeAgain, { sent: 'int4' }),
  columnsOf(wakeJobs, {
    looked_at: 'int4',
    last: 'text',
    woken: 'int4',
    kept: 'int4',
    for_runs: 'text',
    has_children: 'bool',
  }),
  columnsOf(children.findRelatives, RELATIVES),
  columnsOf(children.scanChildren, {
    ...RELATIVES,
    looked_at: 'int4',
    parent_id: 'text',
    name: 'text',
    position: 'int4',
  }),
  columnsOf(children.notifyParents, { notified: 'int4' }),
  columnsOf(children.cancelChildren, {
    job_id: 'text',
    kind: 'text',
    queue: 'text',
    run: 'int4',
    dedup_key: 'text',
  }),
  columnsOf(children.pruneLeftovers, { pruned: 'int4', last: 'text' }),
  columnsOf(steps.readSteps, {
    job_id: 'text',
    lost_runs: 'text',
    run: 'int4',
    name: 'text',
    type: 'text',
    outcome: 'text',
    started_at: 'float8',
    until: 'float8',
    start_order: 'int4',
    end_order: 'int4',
    retried_after: 'int4',
    children: 'int4',
    is_starting: 'bool',
    renamed_from: 'text',
    is_handled: 'bool',
    generation: 'int4',
    failures: 'int4',
    is_last_attempt: 'bool',
    accepts: 'text',
    signal_id: 'float8',
    value: 'text',
    arrived_as: 'text',
    arrived_at: 'float8',
    arrived_value: 'text',
    arrived_order: 'float8',
    has_follow_ups: 'bool',
    input_hash: 'text',
  }),
  columnsOf(nextRun, {
    job_id: 'text',
    run: 'int4',
    kind: 'text',
    queue: 'text',
    priority: 'int4',
    failures: 'int4',
    is_suspended: 'bool',
    due_at: 'float8',
    created_at: 'float8',
    dedup_key: 'text',
    payload: 'text',
    options: 'text',
    carry: 'text',
  }),
  columnsOf(followUps.saveFollowUps, { job_id: 'text' }),
  columnsOf(followUps.keepFollowUps, { job_id: 'text' }),
  columnsOf(followUps.markFollowUps, { job_id: 'text' }),
  columnsOf(followUps.takeFollowUps, { run: 'int4', calls: 'text' }),
  columnsOf(steps.latestSignal, { signal_id: 'float8', value: 'text' }),
  columnsOf(steps.saveStep, SAVED),
  columnsOf(steps.saveSteps, SAVED),
  columnsOf(steps.callJobs, SAVED),
  columnsOf(readChildInputs, {
    child_id: 'text',
    position: 'int4',
    run: 'int4',
    kind: 'text',
    payload: 'text',
  }),
  columnsOf(moveLinks, { child_id: 'text' }),
  columnsOf(detachLinks, { live: 'int4' }),
  columnsOf(reopenChildren, { child_id: 'text', position: 'int4', state: 'text' }),
]
