import { afterAll } from 'vitest'
import { installPeers } from '../../importer/peers.ts'
import { testScenarios } from '../test-scenarios.ts'
import { dbosScenarios } from './scenarios.ts'
import { launchDbos } from './side.ts'

const peers = installPeers('test/differential/dbos/package')
const dbos = await launchDbos(peers.load)
afterAll(async () => {
  await dbos[Symbol.asyncDispose]()
})

testScenarios(dbosScenarios, async () => dbos)
