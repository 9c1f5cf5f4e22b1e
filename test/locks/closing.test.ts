import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { databaseOfFile } from '../support/file-database.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, NEVER_MS, setup } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { until } from '../support/until.ts'
import { startFlow } from '../workflows/flows.ts'

test(
  'without a network a closing client waits for its locks no longer than for everything else',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    const { mill, clock, close } = await manualSetup({ database: proxy.url, timeoutMs: NEVER_MS })
    const lock = await mill.lock('one', { ttl: '30s' })
    proxy.freeze()
    let isClosed = false
    const closed = close().then(() => (isClosed = true))
    await until(() => {
      clock.advance(1_000)
      return isClosed
    })
    await closed
    expect(lock.signal.aborted).toBe(true)
  },
)

test('a closing client releases only the locks whose code has ended', async () => {
  const t = await setup()
  await using other = await setup({ schema: t.schema })
  using work = gate()
  const options = { ttl: '1h' } as const
  const calls = Promise.allSettled([
    t.mill.withLock('function', options, () => work.enter('')),
    t.mill.withLock('obeys', options, ({ signal }) =>
      Promise.race([work.enter(''), once(signal, 'abort')]).then(() => pause(1)),
    ),
  ])
  await startFlow(t.mill, async () => {
    await using _lock = await t.mill.lock('handler', options)
    await work.enter('')
  })
  await until(() => work.now === 3)
  await t.close()

  const held = await other.mill.locks.list()
  expect(held.map(({ name }) => name).toSorted()).toEqual(['function', 'handler'])
  work.open()
  const lost = { reason: { code: 'LOCK_LOST' } }
  expect(await calls).toMatchObject([lost, lost])
})
