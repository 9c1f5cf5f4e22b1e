import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { until } from '../support/until.ts'
import { countOf, heldRuns, manualReplicas, repeated, SLOW } from './replicas.ts'

const options = { input: typed<string>(), queue: 'crm', group: String }
const index = defineJob('index', options)
const sync = defineJob('sync', options)
const mail = defineJob('mail')

test(
  'a kind shares a rate with a batch handler while the worker has jobs of another queue',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('crm', { rate: { limit: 1, per: '1s' } })
    await t.mill.enqueueMany(index, repeated('a', 100))
    let [batches, hasSynced] = [0, false]
    await t.mill
      .worker()
      .handleMany(index, () => void (batches += 1), { size: 10 })
      .handle(sync, () => void (hasSynced = true))
      .handle(mail, () => undefined)
      .start()
    await t.completed(1)
    await t.listening(1)
    await t.mill.enqueue(sync, 'a')
    // Another client, so that the worker has to claim its jobs.
    const producer = await t.join()
    while (!hasSynced && batches < 40) {
      const { id } = await producer.enqueue(mail)
      await until(() => countOf(t.sql, `finished where job_id = '${id}'`))
      await t.pass(1_100)
    }
    expect(hasSynced).toBe(true)
  },
)

test(
  'a worker with another kind is offered a serial group whose runs are longer than those of another',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('crm', { perGroup: { concurrency: 1 } })
    await t.mill.enqueueMany(index, [...repeated('fast', 50), ...repeated('slow', 50)])
    await t.mill.worker().handle(index, runs.hold).start()
    await until(() => runs.running.length === 2)
    await t.mill.enqueue(sync, 'slow')
    const other = await t.join()
    await other
      .worker()
      .handle(sync, () => runs.hold('sync'))
      .start()
    await t.listening(2)
    for (let round = 0; round < 6 && !runs.started.includes('sync'); round += 1) {
      await t.pass(6_000)
      runs.end('fast')
      await t.passUntil(() => runs.running.length === 2, 30)
      runs.end('slow')
      await until(() => runs.running.length === 2)
    }
    expect(runs.started).toContain('sync')
  },
)
