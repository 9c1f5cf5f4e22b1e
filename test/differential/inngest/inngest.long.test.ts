import { afterAll } from 'vitest'
import { installLocked } from '../install.ts'
import { testScenarios } from '../test-scenarios.ts'
import { inngestScenarios } from './scenarios.ts'

const peers = await installLocked(new URL('../../../bench/test-kits/', import.meta.url))
afterAll(() => peers[Symbol.asyncDispose]())
const { Inngest } = peers.load('inngest')
const { InngestTestEngine } = peers.load('@inngest/test')

const inngest = new Inngest({
  id: 'differential',
  fetch: () => Promise.reject(new Error('the tests have no Inngest server')),
})

testScenarios(inngestScenarios, async () => ({
  async execute(handler) {
    const created = inngest.createFunction({ id: 'job', triggers: [{ event: 'job' }] }, handler)
    return (await new InngestTestEngine({ function: created }).execute()).result
  },
}))
