import { beforeAll, describe } from 'vitest'
import { startRedis } from '../../../bench/compare/redis-server.ts'
import type { RedisServer } from '../../../bench/compare/redis-server.ts'
import { installPeers } from '../../importer/peers.ts'
import type { Peers } from '../../importer/peers.ts'
import { hasProgram } from '../../support/installed.ts'
import { testScenarios } from '../test-scenarios.ts'
import { bullmqScenarios } from './scenarios.ts'
import { openBullmq } from './side.ts'

const hasRedis = hasProgram('redis-server')
const INSTALL_TIMEOUT_MS = 600_000

describe.runIf(hasRedis)('on Redis', () => {
  let peers: Peers
  let redis: RedisServer
  beforeAll(async () => {
    peers = installPeers()
    redis = await startRedis()
    return () => redis.close()
  }, INSTALL_TIMEOUT_MS)

  testScenarios(bullmqScenarios, (observer) => {
    const connection = new (peers.load('ioredis').Redis)(redis.url, { maxRetriesPerRequest: null })
    observer.defer(() => connection.disconnect())
    return openBullmq(peers.load('bullmq'), connection, observer)
  })
})
