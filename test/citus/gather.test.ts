import { afterAll, expect, test } from 'vitest'
import { open } from '../../src/index.ts'
import { GATHERING, gatherWithRetry } from '../workflows/gathering.ts'
import { startCluster } from './cluster.ts'
import { distributedNamespace } from './distributed.ts'

const cluster = await startCluster()
afterAll(() => cluster.close())
await distributedNamespace(cluster, 'distributed')

test.each(['on_coordinator', 'distributed'])('gather works in the namespace %s', async (schema) => {
  await using mill = await open(cluster.coordinator.url(), {
    schema,
    migrate: 'auto',
    logger: false,
  })
  await mill.worker().use(GATHERING).start()

  expect(await gatherWithRetry(mill)).toEqual(['page 3', 'page 2', 'page 1'])
})
