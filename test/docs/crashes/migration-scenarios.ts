import { expect } from 'vitest'
import { fakeService } from '../../support/fake-service.ts'
import { finish } from './scenario.ts'
import type { Scenario } from './scenario.ts'

export const MIGRATION_SCENARIOS: readonly Scenario[] = [
  welcomeScenario('docs/guide/from-bullmq.md'),
  welcomeScenario('docs/guide/from-pg-boss.md'),
  welcomeScenario('docs/guide/from-dbos-and-inngest.md'),
  {
    title: 'the amount is booked once',
    at: ['docs/guide/from-graphile-worker.md', '.handle(book'],
    abort: 'after-grace',
    async run(mill, load) {
      const addToLedger = fakeService('addToLedger')
      const code = load({ addToLedger })
      await mill.enqueue(code.get('book'), { cents: 500 }, { group: 'account:7' })
      await finish(mill, code.handlers())
      expect(addToLedger.applied).toEqual([500])
    },
  },
]

function welcomeScenario(page: string): Scenario {
  return {
    title: 'the welcome is sent once',
    at: [page, '.handle(welcome'],
    abort: 'after-grace',
    async run(mill, load) {
      const sendWelcome = fakeService('sendWelcome')
      const code = load({ sendWelcome })
      await mill.enqueue(code.get('welcome'), { email: 'ada' })
      await finish(mill, code.handlers())
      expect(sendWelcome.applied).toEqual(['ada'])
    },
  }
}
