import type { MessageProducer, OutboxDefinition, Sent } from '../core/contracts/message-producer.ts'
import type { Preparation } from '../jobs/enqueue/producer.ts'
import type { JobTracing } from '../core/contracts/tracing.ts'
import type { Warn } from '../core/warn.ts'
import { createBatcher } from '../database/connections/batcher.ts'
import type { Runner } from '../database/connections/executor.ts'
import { withRetries } from '../database/connections/with-retries.ts'
import type { Enqueuer, EnqueuerOptions } from '../jobs/enqueue/enqueuer.ts'
import { bytesOf } from '../jobs/enqueue/insert.ts'
import { writeTraced } from '../jobs/enqueue/traced-writes.ts'
import { isKeyed, messageRows, prepareMessage } from './message.ts'
import type { KeyedMessage, Message } from './message.ts'
import { sendMessages } from './send-statements.ts'

/**
 * Sends messages. One without a key is enqueued as a plain job. Those with a key are written by
 * `send_messages`; calls that arrive while it is running are batched into the next one, in the
 * order of the calls.
 *
 * After a lost response the same statement is sent again. It skips the messages that it has already
 * written.
 */
export interface Sender {
  readonly own: MessageProducer
  /**
   * `send` in the caller's transaction. `withRunner` runs the calls one after another on its
   * connection.
   */
  on(withRunner: WithRunner, preparation: Preparation): MessageProducer
  /** Resolves when all messages sent so far are written or have failed. */
  idle(): Promise<void>
}

export type WithRunner = <R>(work: (runner: Runner) => Promise<R>) => Promise<R>

export interface SenderOptions extends Preparation, Omit<EnqueuerOptions, 'queues'> {
  readonly enqueuer: Enqueuer
  readonly warn: Warn
  readonly tracing: JobTracing | undefined
}

export function createSender(options: SenderOptions): Sender {
  const { executor, enqueuer, maxPayload, hintUntil, tracing } = options
  const { clock, events } = executor
  const lane = executor.lane('send')
  const batches = createBatcher<KeyedMessage, null>({
    flush,
    bytes: ({ job, key }) => bytesOf(job) + 2 * key.length,
  })

  async function flush(messages: readonly KeyedMessage[]): Promise<readonly null[]> {
    await withRetries({ clock }, async (isUncertain) => {
      await lane.ready()
      const written = await write(lane, messages.filter(isFirstOfId))
      if (!isUncertain && written.length < messages.length) reportUnchanged(messages, written)
    })
    return messages.map(() => null)
  }

  async function write(runner: Runner, messages: readonly KeyedMessage[]): Promise<Written> {
    return runner.run(sendMessages, { messages: messageRows(messages), hint_until: hintUntil() })
  }

  function emitCreated({ job: { id, kind, stamp } }: Message, inTransaction: boolean): Sent {
    const { queue } = stamp
    events.emit('created', { id, kind, queue, inTransaction })
    return { id }
  }

  async function sendOwn(message: Message): Promise<Sent> {
    if (!isKeyed(message)) {
      const { id, outcome } = await enqueuer.enqueue(message.job)
      if (outcome === 'kept') message.onUnchanged?.()
      return { id }
    }
    await batches.add(message)
    return emitCreated(message, false)
  }

  async function sendOn(runner: Runner, message: Message): Promise<Sent> {
    if (!isKeyed(message)) return { id: (await enqueuer.enqueueOn(runner, message.job)).id }
    await write(runner, [message])
    return emitCreated(message, true)
  }

  function createMessageProducer(
    send: (message: Message) => Promise<Sent>,
    { queues, whenPrepared }: Preparation,
  ): MessageProducer {
    const sendOne =
      tracing === undefined
        ? send
        : (message: Message): Promise<Sent> =>
            writeTraced(tracing, message.job, (job) => send({ ...message, job }))
    return {
      async send(outbox: OutboxDefinition, message, sendOptions = {}) {
        const context = { now: clock.now(), maxPayload, queues, warn: options.warn }
        const prepared = prepareMessage(outbox, { message, options: sendOptions }, context)
        // Awaited only if it is a promise, so that calls of the same tick stay in order and are
        // batched together.
        return prepared instanceof Promise ? whenPrepared(prepared, sendOne) : sendOne(prepared)
      },
    }
  }

  return {
    own: createMessageProducer(sendOwn, options),
    on: (withRunner, preparation) =>
      createMessageProducer(
        (message) => withRunner((runner) => sendOn(runner, message)),
        preparation,
      ),
    idle: batches.idle,
  }
}

/** The statement would fail for two messages with one id. */
function isFirstOfId({ job }: Message, index: number, all: readonly Message[]): boolean {
  return !job.hasCustomId || all.findIndex((other) => other.job.id === job.id) === index
}

type Written = readonly { readonly id: string }[]

/** Of several messages with the same id, the first counts as written. */
function reportUnchanged(messages: readonly Message[], written: Written): void {
  const ids = new Set(written.map(({ id }) => id))
  for (const { job, onUnchanged } of messages) if (!ids.delete(job.id)) onUnchanged?.()
}
