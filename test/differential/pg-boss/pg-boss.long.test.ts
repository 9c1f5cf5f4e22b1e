import { installPeers } from '../../importer/peers.ts'
import { testScenarios } from '../test-scenarios.ts'
import { pgBossScenarios } from './scenarios.ts'
import { openPgBoss } from './side.ts'

const peers = installPeers()

testScenarios(pgBossScenarios, (observer) => openPgBoss(peers.load('pg-boss'), observer))
