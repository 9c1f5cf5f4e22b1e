import { expect, test } from 'vitest'
import { defineJob, GiveUp } from '../../src/index.ts'
import type { Mill, Run } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'

const load = defineJob('load')
const child = defineJob('child')
const LAST = { done: 2, total: 2, message: 'done' }

const HANDLERS: Record<string, (run: Run) => unknown> = {
  returns: (run) => run.progress(2, 2, 'done'),
  'gives up'(run) {
    run.progress(2, 2, 'done')
    throw new GiveUp('no')
  },
  'completes in a transaction': (run) => run.transaction(async () => run.progress(2, 2, 'done')),
  'rolls back': (run) =>
    run.transaction(async () => {
      run.progress(2, 2, 'done')
      throw new GiveUp('no')
    }),
  async 'completes in a later run'(run) {
    await run.step('load', () => run.progress(2, 2, 'done'))
    await run.call(child, undefined, { name: 'child' })
  },
}

for (const [how, handler] of Object.entries(HANDLERS)) {
  const options = slowUnless(how === 'returns' || how === 'rolls back')
  test(`a job without output ends with its last progress if it ${how}`, options, async () => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(load)
    const live = collect(t.mill.jobs.follow(id))
    await t.mill
      .worker()
      .handle(child, () => undefined)
      .handle(load, async (_input, run) => {
        if (run.number === 1) run.progress(1, 2)
        await handler(run)
      })
      .start()
    for (const events of [await live, await collect(t.mill.jobs.follow(id))])
      expect(events.slice(-2)).toMatchObject([{ progress: LAST }, { type: 'end', progress: LAST }])
    expect((await t.mill.jobs.get(id))?.progress).toEqual(LAST)
    // The child has reported no progress, so it has no row.
    expect((await t.sql.query('select job_id from outputs')).rows).toEqual([{ job_id: id }])
  })
}

async function currentProgress(mill: Mill, id: string): Promise<number | undefined> {
  for await (const event of mill.jobs.follow(id))
    if (event.type === 'progress') return event.progress.done
  return undefined
}

test('the progress of a running job replaces that of its earlier run', async () => {
  await using t = await manualSetup()
  using runs = gate()
  const { id } = await t.mill.enqueue(load)
  await t.mill
    .worker()
    .handle(load, async (_input, run) => {
      run.progress(run.number)
      if (run.number === 1) throw new GiveUp('no')
      await runs.enter(id)
    })
    .start()
  await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
  await t.mill.jobs.retry(id)
  await until(() => runs.now === 1)
  expect(await currentProgress(t.mill, id)).toBe(1)
  t.clock.advance(1_000)
  await until(async () => (await currentProgress(t.mill, id)) === 2)
  runs.open()
})

test('a job completes although its last progress is rejected', { tags: ['slow'] }, async () => {
  await using t = await setup()
  await t.sql.query('alter table outputs add check (false)')
  const { id } = await t.mill.enqueue(load)
  await t.mill
    .worker()
    .handle(load, (_input, run) => run.progress(1))
    .start()
  expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed', run: 1 })
})

test('jobs.get has the last progress between runs, until the next report, and after a cancel', async () => {
  await using t = await manualSetup()
  const { mill } = t
  const { id } = await mill.enqueue(load)
  expect(await mill.jobs.get(id)).not.toHaveProperty('progress')
  const worker = mill.worker().handle(load, (_input, run) => {
    run.progress(2, 2, 'done')
    return run.pause({ for: '1h' })
  })
  await worker.run({ until: 'idle' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', progress: LAST })
  await mill.jobs.cancel(id)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled', progress: LAST })
  await mill.jobs.retry(id)
  await mill.jobs.reschedule(id, { delay: 0 })
  await mill.claim({ kinds: [load] })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'running', progress: LAST })
})
