import { expect, test } from 'vitest'
import { databaseOfFile } from '../support/file-database.ts'
import { manualSetup } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { until } from '../support/until.ts'

test(
  'without a network a closing client waits for its locks no longer than for everything else',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    const { mill, clock, close } = await manualSetup({ database: proxy.url })
    const lock = await mill.lock('one', { ttl: '30s' })
    proxy.freeze()
    let isClosed = false
    const startedAt = performance.now()
    const closed = close().then(() => (isClosed = true))
    await until(() => {
      clock.advance(1_000)
      return isClosed
    })
    await closed
    expect(performance.now() - startedAt).toBeLessThan(20_000)
    expect(lock.signal.aborted).toBe(true)
  },
)
