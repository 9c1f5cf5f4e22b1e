import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { defineJob, open } from 'millrace'
import type { Mill, OpenOptions, TransactionSource } from 'millrace'
import { news, serverUrl } from './fixture.ts'

const openMill = (logger: OpenOptions['logger']): Promise<Mill> =>
  open(serverUrl, { schema: 'limits', migrate: 'auto', logger, allow: ['isolation-lowered'] })

/** `db` has one connection, and a short timeout for it. `hold` uses it until its function resolves. */
export async function checkBusyPool(
  db: TransactionSource,
  hold: (work: () => Promise<void>) => Promise<unknown>,
): Promise<void> {
  const [held, refused] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  await using mill = await openMill({
    ...console,
    debug() {},
    info() {},
    warn: () => refused.resolve(),
  })
  await mill.publish(news, 'one')
  // On a busy machine, connecting may exceed the short timeout too.
  const holdUntilRefused = (): Promise<unknown> =>
    hold(() => {
      held.resolve()
      return refused.promise
    }).catch(holdUntilRefused)
  const holding = holdUntilRefused()
  await held.promise
  const stop = new AbortController()
  await mill.consume(news, { as: 'busy', transaction: db, signal: stop.signal }, async () =>
    stop.abort(),
  )
  await holding
  assert.equal((await mill.streams.consumers(news))[0]?.offset, 1)
}

/** It expires while the callback waits. A query that coincides with the expiry can get another error of Prisma. */
export const SHORT_TIMEOUT = { maxWait: 60_000, timeout: 1_000 }

/** `db` is a Prisma client with `SHORT_TIMEOUT`, or wraps one. */
export async function checkPrismaTimeout(db: TransactionSource): Promise<void> {
  await using mill = await openMill(false)
  const slow = defineJob('slow', { retry: { failures: 1 } })
  const worker = mill.worker().handle(slow, async (_input, run) => {
    await run.transaction('extended', db, () => setTimeout(2_000), { timeout: '1m' })
    await run.transaction('expired', db, () => setTimeout(2_000))
  })
  await worker.start()
  const job = await mill.jobs.wait((await mill.enqueue(slow)).id)
  assert.match(
    String(job.state === 'dead' && job.error?.message),
    /"expired".*transactionOptions\.timeout/,
  )
}
