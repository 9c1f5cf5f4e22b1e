import { runSql } from '../../support/sql.ts'
import { complaintCounts } from '../chaos/complaints.ts'
import { makeCrew, struck } from '../chaos/crew.ts'
import type { Role, Strike } from '../chaos/crew.ts'
import { OWN_TABLES } from '../chaos/own-tables.ts'
import { windDown } from '../chaos/supervisor.ts'
import { chaosEvidence } from '../chaos/testimony.ts'
import { createOrders } from '../processes/orders.ts'
import { countLeases } from './workload.ts'
import type { CreateWorkload, WorkerProcess } from './workload.ts'

/** The load of `chaos`: retries, dedup keys, transactions, an outbox, schedules, a stream and locks. */
export const mixedWorkload: CreateWorkload = async (url, { seed }) => {
  await createOrders(url)
  await runSql(url, OWN_TABLES)
  const crew = makeCrew(url, { seed, everyMs: 60 })
  const kills: Strike[] = []

  async function start(role: Role, folder: string): Promise<WorkerProcess> {
    await crew.start(role, 0, folder)
    const member = [...crew.members].at(-1)
    if (member === undefined || crew.violations.length > 0) {
      throw new Error(crew.violations.join('\n'))
    }
    const { name } = member.process
    return {
      name,
      isBusy: async () => (await countLeases(url, name)) > 1,
      terminate: () => crew.terminate(member),
      kill: async () => void kills.push(await struck('kill', name, () => crew.kill(member))),
    }
  }

  return {
    startWorker: (folder) => start('worker', folder),
    startProducer: (folder) => start('producer', folder),
    async finish() {
      await windDown(crew, url)
      const { violations, events, messages, facts } = await chaosEvidence(url, crew, kills)
      const fires = facts.filter(({ what }) => what === 'fired').length
      const unused = Object.entries({ events, messages, fires }).filter(([, count]) => count === 0)
      return [
        ...crew.violations,
        ...violations,
        ...complaintCounts(crew.logs).keys(),
        ...unused.map(([name]) => `the load had no ${name}`),
      ]
    },
    [Symbol.asyncDispose]: crew.close,
  }
}
