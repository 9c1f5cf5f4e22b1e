import type { QueueChangeResult } from '../../core/contracts/queue-changes.ts'
import { createTimeBudget } from '../../core/time/time-budget.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { AllQueuesResponse } from '../api-types/actions.ts'
import { ConflictError } from '../http-error.ts'
import { isPausedWithAll, reasonForAll } from '../pause-all.ts'
import { decisionFromRequest, changeRoute } from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'
import { timeOrNull } from './job-response.ts'
import { readKnownNames } from './known-names.ts'

const STEP_MS = 2_000
const FIELDS = ['why', 'dryRun', 'cursor']

export const allQueuesRoutes: Routes = {
  'POST queues/pause-all': changeRoute(FIELDS, async (call, context) => {
    const { mill, clientContext } = context
    const { by, why } = decisionFromRequest(call)
    const { queues } = await readKnownNames(context)
    const paused = new Set((await mill.queues.list()).flatMap((q) => (q.paused ? q.queue : [])))
    return changeQueues(call, context, {
      queues: queues.filter((queue) => !paused.has(queue)),
      change: (queue) =>
        clientContext.changeQueue(queue, { type: 'pause' }, { by, why: reasonForAll(why) }),
    })
  }),
  'POST queues/resume-all': changeRoute([...FIELDS, 'seen'], async (call, context) => {
    const { mill, clientContext } = context
    const decision = decisionFromRequest(call)
    const pauses = new Map(
      (await mill.queues.list())
        .filter(isPausedWithAll)
        .map(({ queue, pausedSince }) => [queue, timeOrNull(pausedSince)]),
    )
    checkSeenPauses(call, pauses)
    return changeQueues(call, context, {
      queues: [...pauses.keys()].toSorted(),
      // A hold protects a partner, and was not part of the pause. A queue that has been paused anew is left out.
      change: (queue) =>
        clientContext.changeQueue(
          queue,
          { type: 'resume', keepHold: true },
          { ...decision, seen: { pausedSince: pauses.get(queue) } },
        ),
    })
  }),
}

function checkSeenPauses({ parameters }: Call, pauses: ReadonlyMap<string, string | null>): void {
  const seen = parameters.object('seen')
  if (seen === undefined) return
  const unseen = [...pauses.keys()].find((queue) => seen[queue] !== pauses.get(queue))
  if (unseen === undefined) return
  throw new ConflictError(
    `The queue ${unseen} was paused with all queues in the meantime, so it was not resumed. Check the queues, and resume them again.`,
    Object.fromEntries(pauses),
  )
}

interface QueuesChange {
  /** Sorted, because the last name of a step is its cursor. */
  readonly queues: readonly string[]
  readonly change: (queue: string) => Promise<QueueChangeResult>
}

async function changeQueues(
  { parameters }: Call,
  { clientContext }: RouteContext,
  { queues, change }: QueuesChange,
): Promise<AllQueuesResponse> {
  const after = parameters.string('cursor') ?? ''
  const remaining = queues.filter((queue) => queue > after)
  if (parameters.boolean('dryRun'))
    return { matched: remaining.length, applied: 0, next: null, queues: remaining }
  const time = createTimeBudget(clientContext.clock, STEP_MS)
  const changed: string[] = []
  let matched = 0
  for (const queue of remaining) {
    matched += 1
    try {
      if ((await change(queue)).outcome === 'changed') changed.push(queue)
    } catch (error) {
      // An unused queue with a star in its name is rejected as a pattern. That must not leave the others running.
      if (!(error instanceof InvalidOptionError)) throw error
    }
    if (time.isOver() && matched < remaining.length)
      return { matched, applied: changed.length, next: queue, queues: changed }
  }
  return { matched, applied: changed.length, next: null, queues: changed }
}
