import { now } from '../../production/load.mjs'
import { copyJobs, kindOf } from './seed.mjs'

const READS = {
  statsMs: (mill) => mill.jobs.stats(),
  listMs: (mill) => mill.queues.list(),
  groupsMs: (mill, queue) => mill.queues.groups(queue).page(),
  attentionMs: (mill) => mill.health.attention(),
}

/** What operators and the dashboard read, beside pending jobs in many groups or queues. No worker runs. */
export async function reads(session, options, measured) {
  const kind = kindOf(options)
  await session.prepare([kind], (client) => copyJobs(session, client, options))
  const { mill } = await session.connect()
  if (kind.limits !== undefined) await mill.queues.limit(kind.queue, kind.limits)
  return session.measure({ measured, count: () => 0 }, async () => {
    const figures = {}
    for (const name of options.isStatsOnly ? ['statsMs'] : Object.keys(READS)) {
      const start = now()
      await READS[name](mill, kind.queue)
      figures[name] = now() - start
    }
    if (options.isStatsOnly) return figures
    const start = now()
    const { findings } = await mill.health.diagnose()
    const named = findings.filter(({ code }) => code === 'many-groups')
    return { ...figures, doctorMs: now() - start, findings: named.length }
  })
}
