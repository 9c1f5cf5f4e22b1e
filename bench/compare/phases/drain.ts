import type { TestServer } from '../../../test/support/postgres-server.ts'
import type { JobShape } from '../child-process.ts'
import type { Contender } from '../contenders.ts'
import { withStore, rateOf, runTask } from '../measure.ts'
import type { Figures } from '../samples.ts'

export interface DrainSize {
  readonly waiting: number
  /** Jobs that are run before the clock starts. */
  readonly warmUp: number
  readonly drained: number
  readonly limitMs: number
  readonly shape?: JobShape
}

/** One process enqueues, a new one drains. The WAL of a job from its enqueue to its end counts too. */
export function measureDrain(
  server: TestServer,
  contender: Contender,
  { waiting, warmUp, drained, limitMs, shape }: DrainSize,
): Promise<Figures> {
  return withStore(contender, server, async (store) => {
    const fill = { contender, task: 'bulk', shape, options: { count: waiting } } as const
    const filled = await runTask(store, fill)
    await store.analyze()
    const options = { count: drained, warmUp, limitMs }
    const { result, cost } = await runTask(store, { contender, task: 'drain', shape, options })
    return {
      rate: rateOf(result['timed'] ?? 0, result['elapsedMs']),
      ...cost,
      walBytes: both(filled.cost.walBytes, cost.walBytes),
      dead: await store.deadRows(),
    }
  })
}

/** The sum of two figures, or null if one of them is unknown. */
function both(one: number | null | undefined, other: number | null | undefined): number | null {
  if (one === null || one === undefined || other === null || other === undefined) return null
  return one + other
}
