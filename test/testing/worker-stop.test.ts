import { once } from 'node:events'
import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { until } from '../support/until.ts'

const listen = defineJob('listen')

test.each([
  ['waits for its signal', '1h', (run: { signal: AbortSignal }) => once(run.signal, 'abort')],
  ['never ends', '100ms', () => new Promise(() => {})],
] as const)('stop() returns if a handler %s, and leaves the clock', async (_title, grace, work) => {
  await using mill = await testMill({ database: await databaseOfFile() })
  const { now } = mill
  const { id } = await mill.enqueue(listen)
  const worker = mill.worker({ grace }).handle(listen, async (_, run) => void (await work(run)))
  await worker.start()
  await until(() => worker.running.length)
  await worker.stop()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  expect(mill.now).toEqual(now)
})
