import { defineJob } from 'millrace'
import type { Observer } from '../observer.ts'
import { startsAtOnce } from '../rates.ts'
import type { Scenario } from '../scenario.ts'
import { input, named } from '../values.ts'
import type { DbosSide } from './side.ts'

const TENANTS = ['a', 'a', 'a', 'b', 'b', 'b']

/** Enqueues a workflow for each name, in the partition of that name if the queue has partitions. */
async function enqueueAll(
  side: DbosSide & Observer,
  options: object,
  step: (name: string) => unknown,
): Promise<void> {
  const queueName = await side.queue(options)
  const start = side.workflow((name) => side.DBOS.runStep(async () => step(name), { name: 'step' }))
  const isPartitioned = Object.keys(options).some((key) => key.startsWith('partition'))
  for (const name of TENANTS)
    await start(name, {
      queueName,
      enqueueOptions: isPartitioned ? { queuePartitionKey: name } : {},
    })
}

export const queues: readonly Scenario<DbosSide>[] = [
  {
    title: 'globalConcurrency limits the workflows that run at once',
    rows: ['`globalConcurrency`, `concurrency`'],
    async peer(side) {
      await enqueueAll(side, { globalConcurrency: 2 }, side.hold)
      return side.logged(2)
    },
    async millrace({ mill, work, hold, logged }) {
      const job = defineJob('job', { input, queue: 'job', limits: { concurrency: 2 } })
      await mill.enqueueMany(job, named(...TENANTS))
      await work(job, ({ name }, run) => run.step('step', () => hold(name)), { concurrency: 6 })
      return logged(2)
    },
    same: ['a', 'a'],
  },
  {
    title: 'a waiting workflow keeps its slot, whereas a suspended one frees it',
    rows: ['`globalConcurrency`, `concurrency`'],
    async peer({ DBOS, queue, workflow, log, logged, defer }) {
      const queueName = await queue({ globalConcurrency: 1 })
      const start = workflow(async (name) => {
        await DBOS.runStep(async () => log(name), { name: 'step' })
        await DBOS.recv('note', 600)
      })
      for (const name of ['a', 'b']) {
        const { workflowID } = await start(name, { queueName })
        defer(() => DBOS.send(workflowID, 'end', 'note'))
      }
      return logged(1)
    },
    async millrace({ mill, work, log, logged }) {
      const job = defineJob('job', { input, queue: 'job', limits: { concurrency: 1 } })
      await mill.enqueueMany(job, named('a', 'b'))
      await work(job, async ({ name }, run) => {
        await run.step('step', () => log(name))
        await run.sleep('wait', '10m')
      })
      return logged(2)
    },
    differs: { stated: 'A suspended workflow holds no slot', peer: ['a'], millrace: ['a', 'b'] },
  },
  {
    title: 'workerConcurrency limits the workflows of one process',
    rows: ['`workerConcurrency`'],
    async peer(side) {
      await enqueueAll(side, { workerConcurrency: 2 }, side.hold)
      return side.logged(2)
    },
    async millrace({ mill, work, hold, logged }) {
      const job = defineJob('job', { input })
      await mill.enqueueMany(job, named(...TENANTS))
      await work(job, ({ name }, run) => run.step('step', () => hold(name)), { concurrency: 2 })
      return logged(2)
    },
    same: ['a', 'a'],
  },
  {
    title: 'rateLimit starts its whole limit at once, as a rate with that burst does',
    rows: ['`rateLimit`'],
    async peer(side) {
      await enqueueAll(side, { rateLimit: { limitPerPeriod: 3, periodSec: 3_600 } }, side.log)
      return (await side.logged(3)).length
    },
    millrace: (side) => startsAtOnce(side, { limit: 3, per: '1h', burst: 3 }, 3),
    same: 3,
  },
  {
    title: 'partitionConcurrency limits each partition',
    rows: ['`queuePartitionKey`', '`partitionConcurrency`, `partitionRateLimit`'],
    async peer(side) {
      await enqueueAll(side, { partitionConcurrency: 2 }, side.hold)
      return side.sorted(4)
    },
    async millrace({ mill, work, hold, sorted }) {
      const job = defineJob('job', {
        input,
        queue: 'job',
        limits: { perGroup: { concurrency: 2 } },
      })
      await mill.enqueueMany(job, named(...TENANTS), ({ name }) => ({ group: name }))
      await work(job, ({ name }) => hold(name), { concurrency: 6 })
      return sorted(4)
    },
    same: ['a', 'a', 'b', 'b'],
  },
  {
    title: 'partitionRateLimit limits the starts of each partition',
    rows: ['`partitionConcurrency`, `partitionRateLimit`'],
    async peer(side) {
      await enqueueAll(
        side,
        { partitionRateLimit: { limitPerPeriod: 2, periodSec: 3_600 } },
        side.log,
      )
      return side.sorted(4)
    },
    async millrace({ mill, work, log, sorted }) {
      const perGroup = { rate: { limit: 2, per: '1h', burst: 2 } } as const
      const job = defineJob('job', { input, queue: 'job', limits: { perGroup } })
      await mill.enqueueMany(job, named(...TENANTS), ({ name }) => ({ group: name }))
      await work(job, ({ name }) => log(name))
      return sorted(4)
    },
    same: ['a', 'a', 'b', 'b'],
  },
]
