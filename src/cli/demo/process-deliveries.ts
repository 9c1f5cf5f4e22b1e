import { setImmediate as nextTurn } from 'node:timers/promises'
import { anySignal } from '../../core/async/signals.ts'
import type { Mill, Transaction } from '../../index.ts'
import { ACTIVITIES } from './activities.ts'
import type { Application } from './application.ts'
import { digestHandlers, finishDigest, startDigest } from './digest.ts'
import { createSimulatedGitHub } from './github.ts'
import { webhookHandlers } from './handlers.ts'
import type { ProcessedWebhook } from './handlers.ts'
import { defineKinds } from './kinds.ts'
import type { WebhookKind } from './kinds.ts'
import { parseBody } from './payloads.ts'
import type { Delivery } from './payloads.ts'
import { withNames } from './schemas.ts'
import type { DemoSchemas } from './schemas.ts'
import type { Progress } from './progress.ts'
import { startProjection } from './projection.ts'
import type { Projection } from './projection.ts'
import { startTotals, totalsHandlers } from './running-totals.ts'
import { watchStates } from './states.ts'
import { RECORD_ACTIVITY, STORE_DELIVERY } from './tables.ts'

/** The parts that the demo uses. */
export interface DemoParts {
  readonly mill: Mill
  readonly application: Application
  readonly schemas: DemoSchemas
  readonly signal: AbortSignal
}

/**
 * The main part of the demo. Webhooks arrive one after another. Meanwhile a worker processes them, a
 * projection reads their events, a schedule prints the sums, and a workflow waits to write a digest.
 * Resolves when all jobs have ended and the projection has read everything, or when nothing
 * has changed for a minute.
 */
export async function processDeliveries(
  parts: DemoParts,
  deliveries: readonly Delivery[],
  progress: Progress,
): Promise<void> {
  const { mill } = parts
  const kinds = defineKinds(deliveries.map(({ event }) => event))
  const text = withNames(RECORD_ACTIVITY, parts.schemas)
  const webhooks = webhookHandlers(kinds, {
    github: createSimulatedGitHub(),
    record: (processed, transaction) => record(text, processed, transaction),
  })
  // They end in reverse order: first the schedule, then the worker, then the projection.
  await using projection = startProjection(parts)
  await using worker = mill
    .worker({ concurrency: 10 })
    .use(webhooks, totalsHandlers({ ...parts, log: progress.log }))
    .use(digestHandlers(parts))
  await worker.start()
  await using _totals = await startTotals(mill)
  const digest = await startDigest(mill)
  try {
    await arriveAndWatch({ parts, kinds, progress, projection }, deliveries)
    if (!parts.signal.aborted) await finishDigest(mill, digest, parts.signal)
  } finally {
    progress.end()
  }
}

interface Watched {
  readonly parts: DemoParts
  readonly kinds: ReadonlyMap<string, WebhookKind>
  readonly progress: Progress
  readonly projection: Projection
}

async function arriveAndWatch(
  { parts, kinds, progress, projection }: Watched,
  deliveries: readonly Delivery[],
): Promise<void> {
  const { application, schemas } = parts
  const failed = new AbortController()
  const signal = anySignal([parts.signal, failed.signal])
  let arrived = 0
  projection.ended.catch(() => failed.abort())
  const arriving = arriveAll().catch((error: unknown) => {
    failed.abort()
    throw error
  })
  const watching = watchStates({
    application,
    schemas,
    total: deliveries.length,
    signal,
    onStates: (states) => progress.show(arrived, states),
  })
  await Promise.all([arriving, watching])
  if (failed.signal.aborted) await projection.ended

  async function arriveAll(): Promise<void> {
    for (const delivery of deliveries) {
      if (signal.aborted) return
      const kind = kinds.get(delivery.event)
      if (kind !== undefined) await arrive(parts, kind, delivery)
      arrived += 1
      // Lets timers run. Webhooks from a network would do so by themselves, but the embedded database
      // runs in this process, and a loop over it alone would block the jobs.
      await nextTurn()
    }
  }
}

/**
 * Stores the webhook and enqueues its job in one transaction, so that neither exists without the
 * other.
 */
async function arrive(
  { mill, application, schemas }: DemoParts,
  kind: WebhookKind,
  { id, event, body }: Delivery,
): Promise<void> {
  await application.transaction(async (transaction) => {
    const input = { delivery: id, payload: parseBody(body) }
    const job = await mill.in(transaction).enqueue(kind, input)
    await transaction.query(withNames(STORE_DELIVERY, schemas), [id, event, body, job.id])
  })
}

/** Writes the row, the sums and the event. They are committed together with the end of the job. */
async function record(
  text: string,
  processed: ProcessedWebhook,
  transaction: Transaction,
): Promise<void> {
  const { delivery, event, activity } = processed
  const { repository, sender, senderType, headline, commits, comments } = activity
  const values = [delivery, repository, sender, senderType, headline, commits, comments]
  await transaction.query(text, values)
  const key = repository ?? undefined
  await transaction.publish(ACTIVITIES, { delivery, event, commits, comments }, { key })
}
