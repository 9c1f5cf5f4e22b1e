// @module-tag slow
import { Session } from 'node:inspector/promises'
import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { manualSetup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

const plain = defineJob('plain')
const OTHER_FEATURES = /^outbox\/|workflow|\/(limits|steps)\/|\/(reruns|successors|freed-keys)\.ts$/

test('a plain job executes no code of outboxes and workflows, and one check for limits', async ({
  onTestFinished,
}) => {
  const inspector = new Session()
  inspector.connect()
  onTestFinished(() => inspector.disconnect())
  await inspector.post('Profiler.enable')
  await inspector.post('Profiler.startPreciseCoverage', { callCount: true })
  await using t = await manualSetup()
  using sent = watchStatements(t.schema)
  await t.mill
    .worker()
    .handle(plain, () => undefined)
    .start()

  async function filesOfOneJob(): Promise<string[]> {
    // In a transaction, so that the job needs a notification and a claim.
    await t.sql.query('begin')
    // Not measured: this creates the methods for messages and signals too.
    const producer = t.mill.in(t.sql)
    await sent.quiet()
    await inspector.post('Profiler.takePreciseCoverage')
    const { id } = await producer.enqueue(plain)
    await t.sql.query('commit')
    await until(
      async () => (await t.sql.query('select from finished where job_id = $1', [id])).rowCount,
    )
    await sent.quiet()
    const { result } = await inspector.post('Profiler.takePreciseCoverage')
    return result
      .filter(({ functions }) => functions.some(({ ranges }) => ranges[0]?.count))
      .map(({ url }) => url.split('/src/').at(-1) ?? '')
  }

  // A late part of the worker's start may coincide with one job, but not with all.
  const jobs = [await filesOfOneJob(), await filesOfOneJob(), await filesOfOneJob()]
  const files = jobs[0]?.filter((file) => jobs.every((each) => each.includes(file)))
  // It detects the first limit of a queue.
  expect(files?.filter((file) => OTHER_FEATURES.test(file))).toEqual([
    'worker/claim/limits/limited-queues.ts',
  ])
})
