import type { Joined } from './fact.ts'
import { groupBy, runKey } from './history.ts'
import type { FactOf, History } from './history.ts'

/**
 * Caps are never exceeded: a worker never runs more handlers at once than its concurrency, its cap
 * for a queue, or its cap for a kind.
 */
export function capViolations(history: History): readonly string[] {
  const started = groupBy(history.of('started'), ({ worker }) => worker)
  const returned = new Map(
    history.of('returned').map((fact) => [`${runKey(fact)} ${fact.process}`, fact.at]),
  )
  const endOf = (run: FactOf<'started'>): number =>
    returned.get(`${runKey(run)} ${run.process}`) ?? Number.POSITIVE_INFINITY
  return history.of('joined').flatMap((joined) => {
    const runs = started.get(joined.worker) ?? []
    return capsOf(joined).flatMap(({ name, limit, holds }) => {
      const maxRunning = peak(runs.filter(holds).map((run) => ({ from: run.at, to: endOf(run) })))
      return maxRunning > limit
        ? [`${joined.worker} ran ${maxRunning} at once ${name}, its cap is ${limit}`]
        : []
    })
  })
}

interface Cap {
  readonly name: string
  readonly limit: number
  readonly holds: (run: FactOf<'started'>) => boolean
}

function capsOf({ concurrency, queues, kinds }: Joined): readonly Cap[] {
  return [
    { name: 'in all', limit: concurrency, holds: () => true },
    ...Object.entries(queues).map(([queue, limit]) => ({
      name: `of queue ${queue}`,
      limit,
      holds: (run: FactOf<'started'>) => run.queue === queue,
    })),
    ...Object.entries(kinds).map(([kind, limit]) => ({
      name: `of kind ${kind}`,
      limit,
      holds: (run: FactOf<'started'>) => run.kind === kind,
    })),
  ]
}

/**
 * The peak number of overlapping spans. One that ends does not overlap one that starts at the same
 * time.
 */
function peak(spans: readonly { readonly from: number; readonly to: number }[]): number {
  const steps = spans.flatMap(({ from, to }) => [
    { at: from, by: 1 },
    { at: to, by: -1 },
  ])
  let now = 0
  let maxRunning = 0
  for (const { by } of steps.toSorted((one, other) => one.at - other.at || one.by - other.by)) {
    now += by
    maxRunning = Math.max(maxRunning, now)
  }
  return maxRunning
}
