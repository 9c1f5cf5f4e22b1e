import { defineHandlers, defineJob } from '../../index.ts'
import type { Handlers, Mill } from '../../index.ts'
import type { Application } from './application.ts'
import { withNames } from './schemas.ts'
import type { DemoSchemas } from './schemas.ts'
import { READ_TOTALS } from './tables.ts'
import type { Totals } from './evidence.ts'

/**
 * A schedule that prints the sums. Every second its job reads the table that the projection writes.
 */
export const SCHEDULE = 'running-totals'

const KIND = defineJob('running-totals', { queue: 'totals', priority: 'high' })

export interface TotalsContext {
  readonly application: Application
  readonly schemas: DemoSchemas
  readonly log: (line: string) => void
}

export function totalsHandlers({ application, schemas, log }: TotalsContext): Handlers<string> {
  const text = withNames(READ_TOTALS, schemas)
  return defineHandlers().handle(KIND, async (_input, run) => {
    const [totals] = await application.query<Totals>(text)
    if (totals === undefined) return
    const line = totalsText(totals)
    run.note(line)
    log(line)
  })
}

export async function startTotals(mill: Mill): Promise<AsyncDisposable> {
  await mill.schedule(SCHEDULE, { every: '1s', kind: KIND, overlap: 'skip', catchUp: 'skip' })
  return {
    // It is paused and not removed, so that the user can inspect it. A later worker on this database
    // has no handler for its jobs.
    [Symbol.asyncDispose]: () => mill.schedules.pause(SCHEDULE),
  }
}

function totalsText({ deliveries, commits, comments }: Totals): string {
  return `totals so far: ${deliveries} webhooks, ${commits} commits, ${comments} comments`
}
