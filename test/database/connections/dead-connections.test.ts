import { expect, test } from 'vitest'
import { createDatabaseClock } from '../../../src/core/time/clock.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { createDeadConnections } from '../../../src/database/connections/dead-connections.ts'
import type { ConnectionHealth } from '../../../src/database/connections/dead-connections.ts'
import type { Purpose } from '../../../src/database/connections/lane-traits.ts'
import type { Statement } from '../../../src/database/statement.ts'
import { executorOn } from '../../support/executor.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { NEVER_MS } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import type { Proxy } from '../../support/proxy.ts'
import { until } from '../../support/until.ts'

const selectOne: Statement<Record<string, never>, { one: number }> = {
  name: 'selectOne',
  text: 'select 1::int4 as one',
  parameters: [],
}
// Longer than the lane of renewals waits, shorter than the others do.
const sleep: Statement<Record<string, never>, { slept: string }> = {
  name: 'sleep',
  text: 'select pg_sleep(6)::text as slept',
  parameters: [],
}

interface SilentLanes extends AsyncDisposable {
  readonly proxy: Proxy
  readonly lane: (purpose: Purpose) => Lane
  close(): Promise<void>
}

async function silentLanes(timeoutMs: number): Promise<SilentLanes> {
  const proxy = await proxyTo(await databaseOfFile())
  const clock = createDatabaseClock()
  const executor = await executorOn({ url: proxy.url, schema: 'none' }, clock, timeoutMs)
  async function dispose(): Promise<void> {
    proxy.reset()
    await executor.close()
    clock.close()
    await proxy.close()
  }
  return { proxy, lane: executor.lane, close: executor.close, [Symbol.asyncDispose]: dispose }
}

test(
  'if several connections died together, the client waits for one timeout and replaces the others',
  { tags: ['slow'] },
  async () => {
    await using fixture = await silentLanes(3_000)
    const first = fixture.lane('claim')
    const others = [fixture.lane('settle'), fixture.lane('maintenance')]
    for (const lane of [first, ...others]) await lane.run(selectOne, {})
    fixture.proxy.killSilently()
    await expect(first.run(selectOne, {})).rejects.toMatchObject({ statement: 'selectOne' })
    for (const lane of others) expect(await lane.run(selectOne, {})).toEqual([{ one: 1 }])
  },
)

test(
  'lanes close without waiting for the timeout of a statement on a dead connection',
  { tags: ['slow'] },
  async () => {
    await using fixture = await silentLanes(NEVER_MS)
    const lane = fixture.lane('read')
    await lane.run(selectOne, {})
    fixture.proxy.freeze()
    const running = lane.run(selectOne, {}).catch((error: unknown) => error)
    await until(() => fixture.proxy.deadConnections > 0)
    await fixture.close()
    expect(await running).toMatchObject({ statement: 'selectOne', outcomeUnknown: true })
  },
)

test(
  'a statement in flight on another connection may wait for a lock, and is not ended',
  { tags: ['slow'] },
  async () => {
    await using fixture = await silentLanes(8_000)
    const renewals = fixture.lane('renew')
    await renewals.run(selectOne, {})
    fixture.proxy.killSilently()
    const slept = fixture.lane('claim').run(sleep, {})
    await expect(renewals.run(selectOne, {})).rejects.toMatchObject({ statement: 'selectOne' })
    expect(await slept).toHaveLength(1)
  },
)

test('a connection whose last response is older than the failed statement is dropped, a newer one is kept', async () => {
  const { connected, track } = createDeadConnections()
  const destroyed: string[] = []
  function lane(name: string): ConnectionHealth {
    const health: ConnectionHealth = { session: null, running: 0, lastResponse: 0 }
    const session = { hasTimedOut: name === 'silent', destroy: () => void destroyed.push(name) }
    connected(health, session)
    return health
  }
  const [silent, before, since] = [lane('silent'), lane('before'), lane('since')]
  await track(before, () => Promise.resolve())
  const failing = track(silent, async () => {
    await track(since, () => Promise.resolve())
    throw new Error('no response')
  })
  await expect(failing).rejects.toThrow('no response')
  expect(destroyed).toEqual(['before'])
})
