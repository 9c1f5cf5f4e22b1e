import { afterAll } from 'vitest'
import { installLocked } from '../install.ts'
import { testScenarios } from '../test-scenarios.ts'
import { dbosScenarios } from './scenarios.ts'
import { launchDbos } from './side.ts'

const peers = await installLocked(new URL('package/', import.meta.url))
const dbos = await launchDbos(peers.load)
afterAll(async () => {
  await dbos[Symbol.asyncDispose]()
  await peers[Symbol.asyncDispose]()
})

testScenarios(dbosScenarios, async () => dbos)
