import { definitionOf } from '../jobs/define/definition.ts'
import type { Definition } from '../jobs/define/definition.ts'
import { retryOf } from '../jobs/define/policy.ts'
import { isPattern, createQueueMatcher } from '../core/queue-patterns.ts'
import type { CheckedWorkerOptions, WorkerSetup } from './options.ts'

/** Lists the options of a worker that have no effect, for a warning at its start. */
export function ineffectiveOptions(
  options: CheckedWorkerOptions,
  kinds: WorkerSetup['kinds'],
): readonly string[] {
  const { concurrency, queueCaps, failures } = options
  const messages: string[] = []
  function checkLimit(subject: string, limit: number | null): void {
    if (limit === null || limit <= concurrency) return
    messages.push(
      `the limit of ${limit} for ${subject} has no effect, because the worker's concurrency is ${concurrency}. Set concurrency: ${limit} on the worker.`,
    )
  }
  for (const [queue, limit] of queueCaps) checkLimit(`queue "${queue}"`, limit)
  for (const [kind, handled] of kinds)
    if (!handled.allow.includes('ineffective-option'))
      checkLimit(`kind "${kind}"`, handled.batch?.concurrency ?? handled.concurrency)

  const patterns = [...queueCaps.keys()].filter(isPattern)
  for (const [index, pattern] of patterns.entries()) {
    const wider = patterns.slice(0, index).find((each) => createQueueMatcher(each)(pattern))
    if (wider === undefined) continue
    messages.push(
      `the limit for "${pattern}" has no effect, because "${wider}" matches first. Change their order.`,
    )
  }

  const definitions = [...kinds.values()].map(({ kind }) => definitionOf(kind))
  if (
    options.queues?.includes('all') === true &&
    definitions.every(({ settings }) => settings.queue !== 'all')
  ) {
    messages.push(`the worker serves a queue named "all". For every queue, pass '*'.`)
  }
  if (failures !== null && definitions.every((each) => maxFailures(each) < failures)) {
    messages.push(
      `failures: ${failures} of the worker can only lower the limit of a job, and its kinds allow fewer. To raise it, set retry.failures.`,
    )
  }
  return messages
}

function maxFailures({ settings, derived, defaultRetry }: Definition): number {
  if (derived.some(({ option }) => option === 'retry')) return Number.POSITIVE_INFINITY
  return retryOf(settings, defaultRetry).failures
}
