import { createTimeBudget } from '../../core/time/time-budget.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { AllQueuesResponse } from '../api-types/actions.ts'
import { isPausedWithAll, reasonForAll } from '../pause-all.ts'
import { decisionFromRequest, changeRoute } from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'
import { readKnownNames } from './known-names.ts'

const STEP_MS = 2_000

export const allQueuesRoutes: Routes = {
  'POST queues/pause-all': changeRoute(['why', 'dryRun', 'cursor'], async (call, context) => {
    const { mill } = context
    const { by, why } = decisionFromRequest(call)
    const { queues } = await readKnownNames(context)
    const paused = new Set((await mill.queues.list()).flatMap((q) => (q.paused ? q.queue : [])))
    return changeQueues(call, context, {
      queues: queues.filter((queue) => !paused.has(queue)),
      change: (queue) => mill.queues.pause(queue, { by, why: reasonForAll(why) }),
    })
  }),
  'POST queues/resume-all': changeRoute(['why', 'dryRun', 'cursor'], async (call, context) => {
    const { mill } = context
    const decision = decisionFromRequest(call)
    const paused = (await mill.queues.list()).filter(isPausedWithAll)
    return changeQueues(call, context, {
      queues: paused.map(({ queue }) => queue).toSorted(),
      // A hold protects a partner, and was not part of the pause.
      change: (queue) => mill.queues.resume(queue, { ...decision, keepHold: true }),
    })
  }),
}

interface QueuesChange {
  /** Sorted, because the last name of a step is its cursor. */
  readonly queues: readonly string[]
  readonly change: (queue: string) => Promise<void>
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
      await change(queue)
      changed.push(queue)
    } catch (error) {
      // An unused queue with a star in its name is rejected as a pattern. That must not leave the others running.
      if (!(error instanceof InvalidOptionError)) throw error
    }
    if (time.isOver() && matched < remaining.length)
      return { matched, applied: changed.length, next: queue, queues: changed }
  }
  return { matched, applied: changed.length, next: null, queues: changed }
}
