import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import type { JobKind, Run } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const MINUTE = 60_000
const report = defineJob('report')
const once = defineJob('once', { retry: { failures: 1 } })

type Handler = (input: unknown, run: Run) => unknown
const wrong: Handler = (_, run) => run.pause({ for: Date.UTC(2030, 0, 1) })
const corrected: Handler = () => undefined

/** A worker that starts a minute later, does all that it can, and stops. */
async function visit({ mill, clock }: ManualSetup, kind: JobKind, handler: Handler): Promise<void> {
  clock.advance(MINUTE)
  await mill.worker().handle(kind, handler).run({ until: 'idle' })
}

async function start({ mill }: ManualSetup, handler: Handler) {
  const worker = mill.worker().handle(report, handler)
  await worker.start()
  await until(async () => (await mill.workers.list()).some(({ id }) => id === worker.id))
  return worker
}

async function untilRefused({ mill }: ManualSetup, id: string): Promise<void> {
  await until(async () => (await mill.jobs.explain(id)).reasons[0]?.code === 'refused')
}

async function untilCompleted({ mill, clock }: ManualSetup, id: string, stepMs: number) {
  await until(async () => {
    clock.advance(stepMs)
    return (await mill.jobs.get(id))?.state === 'completed'
  })
}

test('a new worker continues a refused job only once the old workers have stopped', async () => {
  await using t = await manualSetup()
  const old = await start(t, wrong)
  const { id } = await t.mill.enqueue(report)
  await untilRefused(t, id)

  await visit(t, report, corrected)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1 })

  await start(t, corrected)
  await old.stop()
  await untilCompleted(t, id, 1_000)
  expect(await t.mill.jobs.get(id)).toMatchObject({ run: 2, failures: 0 })
})

test('a job that an old worker refuses during a rolling deploy continues too', async () => {
  await using t = await manualSetup()
  const old = await start(t, wrong)
  t.clock.advance(MINUTE)
  const fresh = await start(t, corrected)
  await fresh.pause()
  t.clock.advance(1_000)
  const { id } = await t.mill.enqueue(report)
  await untilRefused(t, id)
  await old.stop()
  fresh.resume()
  await untilCompleted(t, id, MINUTE)
  expect(await t.mill.jobs.get(id)).toMatchObject({ run: 2 })
})

test('workers that keep starting with the same code repeat a job three times a day, and it never dies', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(report)
  for (let visits = 0; visits < 6; visits += 1) await visit(t, report, wrong)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 4, failures: 0 })

  t.clock.advance(24 * 60 * MINUTE)
  await visit(t, report, corrected)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 5 })
})

test('a job that may run only once waits for jobs.reschedule, unless it is a workflow', async () => {
  await using t = await manualSetup()
  const plain = await t.mill.enqueue(once)
  await visit(t, once, wrong)
  const workflow = await t.mill.enqueue(once)
  await visit(t, once, (_, run) => run.sleep('wait', Date.UTC(2030, 0, 1)))

  await visit(t, once, corrected)
  expect(await t.mill.jobs.get(workflow.id)).toMatchObject({ state: 'completed' })
  expect((await t.mill.jobs.explain(plain.id)).summary).toContain('and jobs.reschedule()')

  await t.mill.jobs.reschedule(plain.id, { delay: 0 })
  await visit(t, once, corrected)
  expect(await t.mill.jobs.get(plain.id)).toMatchObject({ state: 'completed', run: 2 })
})
