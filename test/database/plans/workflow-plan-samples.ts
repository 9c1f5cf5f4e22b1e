import type { Client } from 'pg'
import * as children from '../../../src/jobs/workflow/child-statements.ts'
import {
  holdersOfSignal,
  sendSignals,
  wakeJobs,
} from '../../../src/jobs/workflow/signal-statements.ts'
import {
  callJobs,
  readSteps,
  saveStep,
  saveSteps,
} from '../../../src/worker/steps/step-statements.ts'
import { readOutputs } from '../../../src/jobs/output/follow-statements.ts'
import { appendOutputs } from '../../../src/worker/output/output-statements.ts'
import { SEEDED_AT, seededId } from '../../support/seed.ts'
import { hot, rare } from './plan-sample.ts'
import type { PlanSample } from './plan-sample.ts'

/** Gives each running job a step, a signal and a child, of which one in ten is open. */
export async function seedWorkflows(sql: Client): Promise<void> {
  for (const table of ['steps', 'signals', 'children']) {
    await sql.query(`alter table ${table} set (autovacuum_enabled = false)`)
  }
  await sql.query(`
    insert into steps (job_id, name, type, outcome, started_at, start_order, run, is_starting)
    select job_id, 'a', 'call', 'waiting', started_at, 1, 1, false from leases;
    insert into signals (job_id, name, sent_at, is_of_child, is_new)
    select job_id, 'a', started_at, false, job_id like '%0' from leases;
    insert into children (child_id, parent_id, name, position, run, outcome)
    select replace(job_id, 'H', 'F'), job_id, 'a', 0, 1, case when job_id not like '%0' then 'completed' end from leases`)
}

const ids = `{${[1, 2, 3].map((number) => seededId('H', number)).join(',')}}`
const shared = { ids, now: SEEDED_AT, hint_until: SEEDED_AT, worker: 'worker 1', most: 1_000 }
const STEP = {
  id: seededId('H', 1),
  run: 1,
  name: 'a',
  type: 'step',
  outcome: 'completed',
  started_at: SEEDED_AT,
  until: null,
  start_order: 1,
  end_order: 1,
  retried_after: null,
  children: null,
  is_starting: false,
  renamed_from: null,
  value: null,
  failures: null,
  failed_attempts: null,
  is_last_attempt: null,
  accepts: null,
  signal_id: null,
} as const
const LIVE = ['ready_pkey', 'leases_pkey']

const OPEN = ['children_pkey', 'children_open']
const REMOVED = [
  ...OPEN,
  'steps_pkey',
  'signals_pkey',
  'children_position',
  'finished_pkey',
  'logs_pkey',
  'outputs_pkey',
  'follow_ups_pkey',
  'former_children_pkey',
  'former_children_parent',
]

/** What other statements read because of workflows. */
export const READ_FOR_WORKFLOWS: Readonly<Record<string, readonly string[]>> = {
  reschedule_jobs: ['steps_pkey'],
  merge_into_keys: ['steps_pkey'],
  read_steps: ['journal_job', 'follow_ups_pkey'],
  send_signals: ['steps_pkey'],
  lapsed_leases: ['steps_pkey'],
  release_reruns: ['steps_pkey', 'ready_key'],
  release_reruns_of: ['steps_pkey', 'ready_key'],
  redrive_jobs: [
    'steps_pkey',
    'signals_pkey',
    'children_pkey',
    'children_position',
    'former_children_parent',
    'ready_pkey',
  ],
  get_job: ['children_pkey', 'journal_job'],
  list_jobs_oldest: ['children_pkey', 'journal_job'],
  list_jobs_newest: ['children_pkey', 'journal_job'],
  count_finished: [...OPEN, 'jobs_pkey'],
  prune_jobs: REMOVED,
  clean_up_finished: REMOVED,
}

export const WORKFLOW_SAMPLES: readonly PlanSample[] = [
  hot(appendOutputs, { ...shared, batches: '[]' }, [
    'outputs_pkey',
    'leases_pkey',
    'children_pkey',
    'jobs_pkey',
  ]),
  hot(readOutputs, { requests: '[]', max_bytes: 1 }, [
    'outputs_pkey',
    'leases_pkey',
    'finished_pkey',
    'jobs_pkey',
    'logs_pkey',
  ]),
  hot(saveSteps, { ...shared, steps: '[]' }, ['leases_pkey']),
  hot(saveStep, { ...shared, ...STEP }, ['leases_pkey']),
  hot(callJobs, { ...shared, steps: '[]', children: '[]' }, ['leases_pkey']),
  hot(readSteps, { ids, whole: ids, known: '[]' }, [
    'steps_pkey',
    'signals_pkey',
    'children_position',
    'children_open',
  ]),
  hot(
    sendSignals,
    { ...shared, kind: 'greet', name: 'a', value: null, wakes: true, is_filtered: true, key: 'a' },
    ['finished_pkey', 'children_pkey', 'jobs_key', ...LIVE, 'jobs_pkey', 'signals_key'],
  ),
  rare(holdersOfSignal, { ids, key: 'a' }, ['signals_key']),
  rare(wakeJobs, { ...shared, after: '0', gather_ms: 100 }, [
    ...LIVE,
    'signals_new',
    'steps_pkey',
    'children_open',
  ]),
  rare(children.findRelatives, { ids }, [...LIVE, ...OPEN]),
  rare(children.notifyParents, shared, [
    ...LIVE,
    'finished_pkey',
    'jobs_pkey',
    'children_pkey',
    'children_open',
  ]),
  rare(children.scanChildren, { ...shared, parent_id: '', name: '', position: 0 }, [
    ...LIVE,
    'children_open',
  ]),
  rare(
    children.cancelChildren,
    { ...shared, parents: ids, states: '{pending,running}', by: null, why: '' },
    [...LIVE, 'finished_pkey', 'jobs_pkey', 'children_pkey', 'children_open', 'outbox_line_pkey'],
  ),
]
