import { installPeers } from '../../importer/peers.ts'
import { testScenarios } from '../test-scenarios.ts'
import { inngestScenarios } from './scenarios.ts'

testScenarios(inngestScenarios, async () => {
  const peers = installPeers('bench/test-kits')
  const { Inngest } = peers.load('inngest')
  const { InngestTestEngine } = peers.load('@inngest/test')

  const inngest = new Inngest({
    id: 'differential',
    fetch: () => Promise.reject(new Error('the tests have no Inngest server')),
  })

  return {
    async execute(handler) {
      const created = inngest.createFunction({ id: 'job', triggers: [{ event: 'job' }] }, handler)
      return (await new InngestTestEngine({ function: created }).execute()).result
    },
  }
})
