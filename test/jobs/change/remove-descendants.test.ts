import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { HookInput, Mill } from 'millrace'
import { testMill } from 'millrace/testing'
import { createLeftoverPruning } from '../../../src/worker/maintenance/cleaner.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { setup } from '../../support/mill.ts'
import { fail } from '../../workflows/flows.ts'
import { runnerOf } from './runner.ts'

const TYPES = { input: typed<string>(), result: typed<unknown>() }
const undo = defineJob('undo', { input: typed<HookInput>() })
const order = defineJob('order', TYPES)
const pack = defineJob('pack', TYPES)
const label = defineJob('label', { ...TYPES, whenDead: undo, whenCancelled: undo })

const ALL = { descendants: true } as const
const ADA = { kind: order, text: 'ada' } as const
const ONE = { matched: 1, applied: 1, next: null }
const ordering = defineHandlers().handle(order, (name, run) => run.call(pack, name))
const packing = defineHandlers().handle(pack, (name, run) => run.callMany(label, [name, name]))
const labelling = defineHandlers().handle(label, (name) => name)
const newMill = async () => testMill({ database: await poolOfFile() })
const jobsOf = async (mill: Mill) => (await mill.jobs.list().page()).items

describe('remove with descendants', () => {
  test.each([
    { on: 'PostgreSQL', open: newMill },
    { on: 'PGlite', open: () => testMill() },
  ])(
    'deletes all levels of the selected workflow, as its dry run says, on $on',
    { tags: ['slow'] },
    async ({ open }) => {
      await using mill = await open()
      await mill.enqueueMany(order, ['ada', 'grace'])
      await mill.drain([ordering, packing, labelling])

      expect(await mill.jobs.remove(ADA, { ...ALL, dryRun: true })).toEqual({
        ...ONE,
        applied: 0,
        descendants: 3,
      })
      expect(await mill.jobs.remove(ADA, ALL)).toEqual({ ...ONE, descendants: 3 })
      expect((await jobsOf(mill)).map(({ input }) => input)).toEqual(Array(4).fill('grace'))
      expect((await mill.decisions.list({ what: 'remove-jobs' }).page()).items).toMatchObject([
        { count: 4 },
      ])
      expect(await mill.jobs.remove({ text: 'grace' }, ALL)).toEqual({
        matched: 4,
        applied: 4,
        next: null,
      })
    },
  )

  test('deletes a waiting workflow without firing the hooks of its children', async () => {
    await using mill = await newMill()
    await mill.enqueue(order, 'ada')
    await mill.drain([ordering, packing])

    expect(await mill.jobs.remove(ADA, ALL)).toEqual({ ...ONE, descendants: 3 })
    expect(await jobsOf(mill)).toEqual([])
  })

  test('keeps everything while a descendant runs or a hook is pending, and can be repeated', async () => {
    await using mill = await newMill()
    await mill.enqueue(order, 'ada')
    await mill.drain([ordering, packing])
    const [running] = await mill.claim({ kinds: [label] })
    expect(await mill.jobs.remove(ADA, ALL)).toMatchObject({ matched: 1, applied: 0, left: 3 })

    await running?.complete('ada')
    await mill.jobs.cancel({ kind: label })
    expect(await mill.jobs.remove(ADA, ALL)).toMatchObject({ matched: 1, applied: 0, left: 4 })

    await mill.drain(defineHandlers().handle(undo, () => fail(new GiveUp('down'))))
    expect(await mill.jobs.remove(ADA, ALL)).toEqual({ ...ONE, descendants: 4 })
    expect(await jobsOf(mill)).toEqual([])
  })

  test('finds the children of a deleted child, and those from before a restart or a retry', async () => {
    await using mill = await newMill()
    const { id } = await mill.enqueue(order, 'first')
    const restarting = defineHandlers().handle(order, async (name, run) => {
      await run.call(pack, name)
      return name === 'first' ? run.restart('ada') : fail(new GiveUp('no stock'))
    })
    await mill.drain([restarting, packing, labelling])
    await mill.jobs.retry(id, { from: 'pack' })
    await mill.drain([restarting, packing, labelling])
    await mill.jobs.cleanup({ kind: 'pack', finishedBefore: new Date(8e12) })

    expect(await mill.jobs.remove(ADA, ALL)).toEqual({ ...ONE, descendants: 6 })
    expect(await jobsOf(mill)).toEqual([])
  })
})

describe('remove without descendants', () => {
  test.each([
    { kind: order, handlers: [labelling], left: 3 },
    // The parent has a copy of its result.
    { kind: pack, handlers: [labelling], left: 3 },
    // The cancelled children fire hooks.
    { kind: order, handlers: [], left: 5 },
  ])('lists the related jobs that remain: %#', async ({ kind, handlers, left }) => {
    await using mill = await newMill()
    await mill.enqueue(order, 'ada')
    await mill.drain([ordering, packing, ...handlers])

    expect(await mill.jobs.remove({ kind }, { dryRun: true })).toMatchObject({ left: 3 })
    const result = await mill.jobs.remove({ kind })
    expect(result).toMatchObject({ ...ONE, left })
    expect(new Set(result.leftIds)).toEqual(new Set((await jobsOf(mill)).map(({ id }) => id)))
  })

  test('reports nothing if a later chunk deletes the children', { tags: ['slow'] }, async () => {
    await using mill = await newMill()
    await mill.enqueue(order, 'ada')
    await mill.drain(
      labelling.handle(order, (name, run) => run.callMany(pack, Array<string>(600).fill(name))),
    )

    expect(await mill.jobs.remove({ text: 'ada' })).toEqual({
      matched: 601,
      applied: 601,
      next: null,
    })
  })

  test(
    'leaves links by which the id finds the descendants, until those are deleted',
    { tags: ['slow'] },
    async () => {
      await using t = await setup()
      const { mill, sql } = t
      await mill
        .worker()
        .handle(order, (name, run) => run.call(pack, name))
        .handle(pack, (name, run) => run.call(label, name))
        .handle(label, (name) => name)
        .start()
      const { id } = await mill.enqueue(order, 'ada')
      await mill.jobs.wait(id)
      await mill.jobs.remove({ kind: [order, pack] })
      const prune = createLeftoverPruning(runnerOf(t))
      expect(await prune()).toBe(0)

      expect(await mill.jobs.remove(id, ALL)).toEqual({
        matched: 0,
        applied: 0,
        next: null,
        descendants: 1,
      })
      await prune()
      expect((await sql.query('select from former_children')).rowCount).toBe(0)
    },
  )
})

test.each([false, true])(
  'remove finds the hooks from before a retry, descendants: %s',
  async (descendants) => {
    await using mill = await newMill()
    const dying = defineHandlers().handle(label, () => fail(new GiveUp('no ink')))
    const { id } = await mill.enqueue(label, 'ada')
    for (const hook of [() => undefined, () => fail(new GiveUp('down'))]) {
      await mill.drain([dying, defineHandlers().handle(undo, hook)])
      await mill.jobs.retry(id)
    }
    await mill.drain(labelling)
    const dead = (await jobsOf(mill)).filter(({ state }) => state === 'dead').map((job) => job.id)

    const result = { ...ONE, ...(descendants ? { descendants: 2 } : { left: 1, leftIds: dead }) }
    expect(await mill.jobs.remove(id, { descendants, dryRun: true })).toEqual({
      ...result,
      applied: 0,
    })
    expect(await mill.jobs.remove(id, { descendants })).toEqual(result)
    expect((await jobsOf(mill)).map((job) => job.id)).toEqual(descendants ? [] : dead)
  },
)

test('descendants must be a boolean', async () => {
  await using t = await setup()
  // @ts-expect-error A string from a form or an environment variable.
  await expect(t.mill.jobs.remove(ADA, { descendants: 'false' })).rejects.toThrow(
    'pass true or false',
  )
})
