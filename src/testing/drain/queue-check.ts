import { notice } from '../../core/contracts/telemetry.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import { queueOf } from '../../core/stored-queue.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { WorkerSetup } from '../../worker/options.ts'
import { applyOptionsCure, isInFormerQueue } from '../../worker/outdated/cure.ts'
import type { DrainAction } from './next-action.ts'

export interface QueueRules {
  readonly setup: WorkerSetup
  /** The test has named the queues of its workers. */
  readonly hasQueues: boolean
}

/**
 * A drain runs the jobs of all queues, but a worker only those of its own. The returned function
 * says why a job must not run. Unless the test names the queues, it only warns: the workers may serve this one.
 */
export function createQueueCheck(
  origin: Origin,
  { setup, hasQueues }: QueueRules,
): (action: DrainAction) => string | undefined {
  const warned = new Set<string>()
  return ({ kind, subject: job, detail, options }) => {
    const handled = setup.kinds.get(kind ?? '')
    if (handled === undefined || setup.served.has(detail)) return undefined
    const definition = definitionOf(handled.kind)
    const queue = queueOf(detail)
    const problem = `job ${job} ("${kind}") is in queue "${queue}", which a worker with these ${hasQueues ? 'queues' : 'handlers'} does not serve. If your workers serve it, name it in drain(handlers, { queues }).`
    if (!isInFormerQueue(definition, { queue, options })) return hasQueues ? problem : undefined
    const message = `${problem} To move such jobs to the queue of their kind, ${applyOptionsCure(origin, definition)}`
    if (hasQueues) return message
    if (!warned.has(definition.name))
      notice({ origin, level: 'warn', message, facts: { code: 'unserved-queue', kind, job } })
    warned.add(definition.name)
    return undefined
  }
}
