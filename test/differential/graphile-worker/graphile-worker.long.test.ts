import { installPeers } from '../../importer/peers.ts'
import { testScenarios } from '../test-scenarios.ts'
import { graphileScenarios } from './scenarios.ts'
import { openGraphile } from './side.ts'

const peers = installPeers()

testScenarios(graphileScenarios, (observer) =>
  openGraphile(peers.load('graphile-worker'), observer),
)
