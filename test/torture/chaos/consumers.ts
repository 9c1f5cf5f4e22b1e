import { setTimeout as pause } from 'node:timers/promises'
import type { Mill } from 'millrace'
import type { Pool } from 'pg'
import type { LogError } from './error-log.ts'
import { orders } from './kinds.ts'

/**
 * Stream consumers. All processes use the same two names: the process that holds a name reads, the
 * others stand by.
 */
export interface ConsumerContext {
  readonly mill: Mill
  readonly own: Pool
  readonly signal: AbortSignal
  readonly logError: LogError
}

export const FOLLOWERS: readonly { readonly as: string; readonly isOnce: boolean }[] = [
  { as: 'totals', isOnce: true },
  { as: 'mailer', isOnce: false },
]

const LEASE_MS = 3_000
const SEEN = 'insert into seen (consumer, stream, event_offset, id) values ($1, $2, $3, $4)'
const RETRY_DELAY_MS = 100

export async function runConsumers(context: ConsumerContext): Promise<void> {
  await Promise.all([
    restartOnError(context, 'consume', () => consume(context)),
    restartOnError(context, 'subscribe', () => subscribe(context)),
  ])
}

async function consume({ mill, signal }: ConsumerContext): Promise<void> {
  const options = { as: 'totals', lease: LEASE_MS, limit: 50, signal }
  await mill.consume(orders, options, async (events, tx) => {
    for (const { offset, id } of events) await tx.query(SEEN, ['totals', orders.name, offset, id])
  })
}

async function subscribe({ mill, own, signal }: ConsumerContext): Promise<void> {
  for await (const { offset, id } of mill.subscribe(orders, {
    as: 'mailer',
    lease: LEASE_MS,
    signal,
  })) {
    await own.query(SEEN, ['mailer', orders.name, offset, id])
  }
}

/** A loop that fails is restarted, as an application would. */
async function restartOnError(
  { signal, logError }: ConsumerContext,
  where: string,
  work: () => Promise<void>,
): Promise<void> {
  while (!signal.aborted) {
    await work().catch((error: unknown) => logError(where, error))
    await pause(RETRY_DELAY_MS, undefined, { signal }).catch(() => undefined)
  }
}
