import { assertOnceEach } from './scenario.ts'
import type { OutageScenario } from './scenario.ts'

export const FIRST_WORKFLOW: OutageScenario = {
  title: 'each order is charged, shipped and surveyed once',
  at: ['docs/guide/workflows.md', 'before the survey'],
  async run({ mill, provider, play }, load) {
    const services = {
      charge: provider.service(),
      ship: provider.service(),
      sendSurvey: provider.service(),
    }
    const code = load(services)
    const start = (orderId: string) => mill.enqueue(code.get('order'), { orderId })
    await play({ handlers: code.handlers(), start, repeat: start })
    for (const { applied } of Object.values(services)) assertOnceEach(applied)
  },
}
