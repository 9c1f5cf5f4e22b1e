import { afterAll } from 'vitest'
import { installPeers } from '../../importer/peers.ts'
import { testScenarios } from '../test-scenarios.ts'
import { dbosScenarios } from './scenarios.ts'
import { launchDbos } from './side.ts'

let dbos: ReturnType<typeof launchDbos> | undefined
afterAll(async () => {
  await (await dbos)?.[Symbol.asyncDispose]()
})

testScenarios(
  dbosScenarios,
  () => (dbos ??= launchDbos(installPeers('test/differential/dbos/package').load)),
)
