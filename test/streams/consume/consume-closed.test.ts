import postgres from 'postgres'
import { expect, test } from 'vitest'
import { SHUTDOWN_GRACE_MS } from '../../../src/core/async/closing.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { projection } from '../../support/projection.ts'
import { numbered, orders, range, savedOffset } from '../../support/streams.ts'
import { until } from '../../support/until.ts'

// How long a closing client waits for the end of a batch.
const ROLLBACK_TIMEOUT_MS = 1_000

test('a batch that closes its client is rolled back after the time limit, and is delivered again', async () => {
  await using bench = await manualSetup()
  const { mill, clock, schema } = bench
  const seen = await projection(bench)
  await mill.publishMany(orders, numbered(1, 3))
  let isClosing = false
  const consuming = mill.consume(orders, { as: 'a' }, async (events, tx) => {
    await seen.write(tx, events, 'a')
    isClosing = true
    await mill.close()
  })
  await until(() => isClosing)
  clock.advance(SHUTDOWN_GRACE_MS)
  await consuming
  await mill.close()
  expect(await seen.events()).toEqual([])

  await using next = await setup({ schema })
  const stop = new AbortController()
  await next.mill.consume(orders, { as: 'a', signal: stop.signal }, async (events, tx) => {
    await seen.write(tx, events, 'b')
    stop.abort()
  })
  expect(await seen.events()).toEqual(range(1, 3))
})

test('if that batch uses the caller’s own library, it commits with its offset or not at all', async () => {
  await using bench = await manualSetup()
  const { mill, clock, schema, url } = bench
  const seen = await projection(bench)
  await mill.publishMany(orders, numbered(1, 3))
  const transaction = postgres(url)
  let isClosing = false
  let isClosed = false
  const consuming = mill.consume(orders, { as: 'a', transaction }, async (events, tx) => {
    for (const { data } of events) await tx.unsafe(seen.insert, [data.n, 'a'])
    isClosing = true
    await mill.close()
    isClosed = true
  })
  await until(() => isClosing)
  clock.advance(SHUTDOWN_GRACE_MS)
  await until(() => {
    clock.advance(ROLLBACK_TIMEOUT_MS)
    return isClosed
  })
  await consuming
  await transaction.end()
  await using next = await setup({ schema })
  expect(await seen.events()).toEqual(range(1, 3))
  expect(await savedOffset(next.mill, 'a')).toBe(3)
})
