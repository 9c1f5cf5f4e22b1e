import {
  matchingChildren,
  matchingJobs,
  matchingKeyed,
  matchingReceivers,
  placesOfJobs,
} from '../../../src/jobs/change/bulk-statements.ts'
import { listDead } from '../../../src/jobs/inspect/dead-statements.ts'
import * as inspecting from '../../../src/jobs/inspect/inspect-statements.ts'
import { listSignals, listSteps } from '../../../src/jobs/inspect/steps-statements.ts'
import { JOB } from '../plans/column-shapes.ts'
import { columnsOf } from './columns-of.ts'
import type { Described } from './columns-of.ts'

const LISTED = {
  ...JOB,
  looked_until: 'text',
  looked_count: 'int4',
  looked_last: 'text',
} as const

/** The columns of the statements that search for jobs. */
export const listColumns: readonly Described[] = [
  columnsOf(inspecting.listJobsOldest, LISTED),
  columnsOf(inspecting.listJobsNewest, LISTED),
  columnsOf(inspecting.listKeyedOldest, LISTED),
  columnsOf(inspecting.listKeyedNewest, LISTED),
  columnsOf(inspecting.listFiredOldest, LISTED),
  columnsOf(inspecting.listFiredNewest, LISTED),
  columnsOf(inspecting.listChildrenOldest, LISTED),
  columnsOf(inspecting.listChildrenNewest, LISTED),
  columnsOf(listSignals, { id: 'text', name: 'text', sent_at: 'float8', is_read: 'bool' }),
  columnsOf(listSteps, {
    entry: 'int4',
    name: 'text',
    type: 'text',
    outcome: 'text',
    run: 'int4',
    started_at: 'float8',
    finished_at: 'float8',
    until: 'float8',
    value: 'text',
    accepts: 'text',
    child: 'text',
    children: 'int4',
    unfinished: 'int4',
    failures: 'int4',
    has_more: 'bool',
  }),
  columnsOf(listDead, {
    ...JOB,
    died_at: 'text',
    nth: 'int4',
    last_id: 'text',
    last_died_at: 'text',
    looked: 'int4',
  }),
  columnsOf(placesOfJobs, { id: 'text', state: 'text' }),
  columnsOf(matchingJobs, { id: 'text', looked_until: 'text' }),
  columnsOf(matchingChildren, { id: 'text', looked_until: 'text' }),
  columnsOf(matchingReceivers, { id: 'text', looked_until: 'text' }),
  columnsOf(matchingKeyed, { id: 'text', looked_until: 'text' }),
]
