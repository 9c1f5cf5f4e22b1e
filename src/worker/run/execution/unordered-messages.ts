import { encodeOptions, storedFields } from '../../../core/job-options.ts'
import { queueOf } from '../../../core/stored-queue.ts'
import { chosenSettings } from '../../../jobs/define/chosen-options.ts'
import { dedupKeyOf } from '../../../jobs/define/dedup-options.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import { decodePolicy, HALTING_RETRY, hasDefaultRetry } from '../../../jobs/define/policy.ts'
import { orderMessage } from '../../../outbox/send-statements.ts'
import { afterPause } from '../../settle/outcome.ts'
import type { JobUpdate } from '../../settle/settle-statements.ts'
import type { RunInternals } from '../handler/internals.ts'

/**
 * A job that was enqueued under the name of an outbox has no position among the messages of its key, and only
 * a worker can compute that key. Returns the update that puts the job behind them. Undefined: it may run.
 */
export function orderIfUnordered(
  run: RunInternals,
  message: unknown,
  halts: boolean,
): JobUpdate | undefined {
  const { id, row, handled, services } = run
  // The rules of a dedup key would let one message supersede another.
  const {
    lacksScope: _mark,
    isReplacing: _replacing,
    isExclusive: _exclusive,
    ...stored
  } = storedFields(row.options)
  const stamped = stored.key
  if (stamped !== undefined && row.dedup_key !== null) return undefined
  const isCopy = typeof stamped === 'string'
  const { dedup } = definitionOf(handled.kind)
  const key = (dedup && dedupKeyOf(dedup, message)) ?? (isCopy ? stamped : row.dedup_key)
  if (key === null) return undefined
  if (!isCopy) {
    services.warn(
      `a job of outbox "${row.kind}" was enqueued without its key, so it now waits behind the messages of that key.`,
      { code: 'unordered-message', kind: row.kind, id },
    )
  }
  // Its producer may not have known that it is a message. The two defaults have the same backoff.
  const retry = halts && !isCopy && hasNoOwnRetry(run) ? { failures: HALTING_RETRY.failures } : {}
  const options = encodeOptions({ ...stored, ...retry, key })
  return {
    ...afterPause(run, { until: { delay_ms: 0 }, carry: undefined }),
    note: 'waits for the earlier messages of its key',
    async resolveFollowUps(runner) {
      await runner.run(orderMessage, { id, key, halts, options, hint_until: services.hintUntil() })
      return []
    },
  }
}

/** Whether the job has the default retry of a plain job, and neither its call, its outbox nor its queue sets one. */
function hasNoOwnRetry({ row, handled, services }: RunInternals): boolean {
  const declared = {
    ...services.defaultsOf?.(queueOf(row.queue)),
    ...definitionOf(handled.kind).settings,
  }
  const named = [...Object.keys(declared), ...chosenSettings(row.options)]
  const isNamed = named.some((name) => name === 'failures' || name === 'backoff')
  return !isNamed && hasDefaultRetry(decodePolicy(row.options))
}
