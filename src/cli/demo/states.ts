import { setTimeout as sleep } from 'node:timers/promises'
import type { Application } from './application.ts'
import { withNames } from './schemas.ts'
import type { DemoSchemas } from './schemas.ts'

/** How many jobs are in each state. */
export interface States {
  readonly waiting: number
  readonly retrying: number
  readonly running: number
  readonly completed: number
  readonly dead: number
  /** Processed webhooks that the projection has not counted yet. */
  readonly unread: number
}

export interface Watch {
  readonly application: Application
  readonly schemas: DemoSchemas
  /** The number of jobs at the end. */
  readonly total: number
  readonly signal: AbortSignal
  readonly onStates: (states: States) => void
}

/**
 * Waits until all jobs have ended and the projection has counted them. Stops early if the signal
 * aborts, or if nothing has changed for a minute. Then the check at the end reports what is missing.
 */
export async function watchStates(watch: Watch): Promise<void> {
  let before = ''
  for (
    let unchanged = 0;
    unchanged < MAX_UNCHANGED_POLLS && !watch.signal.aborted;
    unchanged += 1
  ) {
    const states = await readStates(watch)
    watch.onStates(states)
    if (isFinished(states, watch.total)) return
    const now = JSON.stringify(states)
    if (now !== before) unchanged = 0
    before = now
    await sleep(POLL_INTERVAL_MS)
  }
}

const POLL_INTERVAL_MS = 100
const MAX_UNCHANGED_POLLS = 600

function isFinished({ completed, dead, unread }: States, total: number): boolean {
  return completed + dead >= total && unread <= 0
}

async function readStates({ application, schemas }: Watch): Promise<States> {
  const [states] = await application.query<States>(withNames(COUNT_STATES, schemas))
  return states ?? NONE
}

const NONE: States = { waiting: 0, retrying: 0, running: 0, completed: 0, dead: 0, unread: 0 }

const COUNT_STATES = `
select
  count(*) filter (where state = 'pending' and detail <> 'retrying')::integer as waiting,
  count(*) filter (where state = 'pending' and detail = 'retrying')::integer as retrying,
  count(*) filter (where state = 'running')::integer as running,
  count(*) filter (where state = 'completed')::integer as completed,
  count(*) filter (where state = 'dead')::integer as dead,
  (select count(*) from {{processed}})::integer
    - (select coalesce(sum(deliveries), 0) from {{totals}})::integer as unread
from {{all_jobs}}
where kind like 'github.%'`
