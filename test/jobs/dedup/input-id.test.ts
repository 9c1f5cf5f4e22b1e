import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import { runHandler } from '../../../src/testing/index.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { createCaller, ORIGINS } from './callers.ts'
import { claimNext } from './claims.ts'

const SLOW = { tags: ['slow'] }
const input = typed<number>()
const save = defineJob('save', { input, dedup: 'k' })

test.each(ORIGINS)(
  'each replacement by %s gives a new inputId, and a retry does not',
  async (origin) => {
    await using t = await setup()
    const call = await createCaller(t, save, origin)
    async function fail(): Promise<string> {
      const handle = await claimNext(t, save)
      await handle.retry({ delay: 0 })
      return handle.inputId
    }
    const { id } = await t.mill.enqueue(save, 1)
    expect([await fail(), await fail()]).toEqual([id, id])
    const seen = [id]
    for (const value of [2, 1, 1]) {
      await call(value)
      seen.push(await fail())
    }
    expect(new Set(seen).size).toBe(4)
    await t.mill.jobs.cancel(id)
    await t.mill.jobs.retry(id)
    expect(await fail()).toBe(seen.at(-1))
  },
)

test('a restart changes inputId, and step keys do not contain it', async () => {
  await using t = await setup()
  const loop = defineJob('loop', { input })
  const seen: string[] = []
  const worker = t.mill.worker().handle(loop, async (round, run) => {
    await run.step('send', (key) => void seen.push(run.inputId, key))
    return round === 1 ? run.restart(2) : undefined
  })
  await worker.start()
  const { id } = await t.mill.enqueue(loop, 1)
  await until(() => seen.length === 4)
  expect(seen).toEqual([id, `${id}/send`, `${id}-v2`, `${id}.1/send`])
})

test.each([{}, { limits: { concurrency: 5 } }])(
  'in a batch with %o, only the merged job has a new inputId',
  SLOW,
  async (options) => {
    await using t = await setup()
    const kind = defineJob('sum', {
      ...options,
      queue: 'sums',
      input,
      dedup: String,
      merge: (existing) => (existing.input === 1 ? { input: 1 } : 'keep'),
    })
    const [merged, kept] = await t.mill.enqueueMany(kind, [1, 2])
    await t.mill.enqueueMany(kind, [1, 2])
    const seen: string[] = []
    await t.mill
      .worker()
      .handleMany(kind, (jobs) => void seen.push(...jobs.map(({ run }) => run.inputId)), {
        size: 2,
      })
      .start()
    await until(() => seen.length === 2)
    expect(new Set(seen)).toEqual(new Set([`${merged?.id}-v2`, kept?.id]))
  },
)

test('inputId equals id in runHandler', async () => {
  const seen: boolean[] = []
  const handlers = defineHandlers().handle(save, (_, run) => void seen.push(run.inputId === run.id))
  await runHandler(handlers, save, 1)
  expect(seen).toEqual([true])
})
