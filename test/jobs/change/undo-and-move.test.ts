import { describe, expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from 'millrace'
import { manualSetup, NOON, setup } from '../../support/mill.ts'

const remind = defineJob('remind')
const HOUR = 3_600_000
const at = new Date(NOON + HOUR)

describe("retry with due: 'as-before'", () => {
  test.each([false, true])('restores the time of a cancelled job (force: %s)', async (force) => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(remind, undefined, { at })
    await t.mill.jobs.cancel(id, { force })
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'cancelled', wasDueAt: at })

    await t.mill.jobs.retry(id, { due: 'as-before' })

    expect(await t.mill.jobs.get(id)).toMatchObject({ waiting: 'scheduled', dueAt: at })
  })

  test('makes a job due now if its time has passed', async () => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(remind, undefined, { delay: 10 })
    await t.mill.jobs.cancel(id)
    t.clock.advance(20)
    await t.mill.jobs.retry(id, { due: 'as-before' })
    expect(await t.mill.jobs.get(id)).toMatchObject({ waiting: 'due', dueAt: new Date(NOON + 20) })
  })

  test('restores the time of a message that waited for its turn', async () => {
    await using t = await manualSetup()
    const { id } = await t.mill.send(defineOutbox('hooks', { message: typed<string>() }), 'a', {
      key: 'k',
      delay: HOUR,
    })
    await t.mill.jobs.cancel(id)
    await t.mill.jobs.retry(id, { due: 'as-before' })
    expect((await t.sql.query('select due_at from outbox_line')).rows).toEqual([{ due_at: at }])
  })

  test('is opt-in, and without it the journal keeps the time', async () => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(remind, undefined, { at })
    await t.mill.jobs.cancel(id)
    await t.mill.jobs.retry(id)
    expect((await t.mill.jobs.journal(id).page()).items).toMatchObject([
      { outcome: 'cancelled', wasDueAt: at },
      { outcome: 'redriven', dueAt: new Date(NOON) },
    ])
    // @ts-expect-error -- as a JavaScript caller may
    await expect(t.mill.jobs.retry(id, { due: at })).rejects.toThrow(/'now' or 'as-before'/)
  })
})

describe('reschedule with queue', () => {
  test('keeps group, time and priority, also for a copy', async () => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(remind, undefined, {
      at,
      group: 'äcme',
      queue: 'größe',
      priority: 1,
    })

    await t.mill.jobs.reschedule({ queue: 'größe' }, { queue: 'slow' })

    const place = { queue: 'slow', group: 'äcme', priority: 1 }
    expect(await t.mill.jobs.get(id)).toMatchObject({ ...place, dueAt: at })
    expect(await t.mill.jobs.get((await t.mill.jobs.copy(id)).id)).toMatchObject(place)
    expect((await t.mill.jobs.journal(id).page()).items).toMatchObject([
      { note: 'moved from queue größe to slow' },
    ])
  })

  test('wakes a worker of the new queue that has passed the time of the job', async () => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(remind)
    const queues: string[] = []
    await t.mill
      .worker({ queues: ['slow'] })
      .handle(remind, (_input, run) => void queues.push(run.queue))
      .start()
    await t.mill.jobs.wait(
      (await t.mill.enqueue(remind, undefined, { queue: 'slow', delay: 1 })).id,
    )

    await t.mill.jobs.reschedule(id, { queue: 'slow' })

    await t.mill.jobs.wait(id)
    expect(queues).toEqual(['slow', 'slow'])
  })

  test.each(['', 'a\u001Fb'])('rejects the name %j', async (queue) => {
    await using t = await setup()
    await expect(t.mill.jobs.reschedule({ kind: 'remind' }, { queue })).rejects.toThrow(/queue/)
  })
})
