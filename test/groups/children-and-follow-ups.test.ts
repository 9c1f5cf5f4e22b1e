import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../src/index.ts'
import type { JobKind, Run } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { continueRefused } from '../support/refused-jobs.ts'

const REFUSED = "Refused 'missing-group'"
const input = typed<number>()
const perGroup = { concurrency: 1 }
const queue = 'documents'
const unlimited = defineJob('document', { queue, group: 'acme' })
const limited = defineJob('document', { queue, group: 'acme', limits: { perGroup } })
const page = defineJob('page', { input, queue, result: input })

type Body = (run: Run) => Promise<unknown>

const gatherLater: Body = (run) => run.gather(page, [1, 2], { name: 'pages', delay: '90s' })
const caught: Body = (run) => run.enqueue(page, 1).catch(() => undefined)

/** Pauses after a follow-up, which writes it, and then replays the call. */
const withGroup =
  (group: string | null | undefined): Body =>
  async (run) => {
    await run.step('prepare', () => undefined)
    await run.enqueue(page, 1, { group })
    if (run.number <= 2) return run.pause({ for: run.number === 1 ? '70s' : '1s' })
    return run.sleep('rest', '1s')
  }

async function createBench() {
  const codes: unknown[] = []
  const warn = ({ code }: { code?: unknown }): void => void (code && codes.push(code))
  const logger = { warn, error() {}, info() {}, debug() {} }
  const mill = await testMill({ database: await poolOfFile(), logger })
  const groups: (string | undefined)[] = []
  const third = defineJob('third', { queue: 'third', limits: { perGroup } })

  function drain(parent: JobKind, body: Body, started: JobKind = page): Promise<unknown> {
    const handlers = defineHandlers()
      .handle(third, () => undefined)
      .handle(parent, (_, run) => body(run))
      .handle(started, (_, run) => groups.push(run.group))
    return mill.drain(handlers, { for: '1m' })
  }
  return { mill, codes, groups, drain, [Symbol.asyncDispose]: () => mill.close() }
}

describe('a child', () => {
  test.each(['runs', 'jobs'] as const)(
    "inherits the group, and runs although the group's only slot counts %s",
    async (counts) => {
      await using bench = await createBench()
      const limits = { perGroup: { ...perGroup, counts } }
      const parent = defineJob('document', { queue, group: 'acme', limits })
      const { id } = await bench.mill.enqueue(parent)
      await bench.drain(parent, async (run) => {
        await run.call(page, 1, { name: 'one' })
        await run.callMany(page, [2, 3], { name: 'many' })
        await run.gather(page, [4], { name: 'gathered' })
      })
      expect(bench.groups).toEqual(['acme', 'acme', 'acme', 'acme'])
      expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
    },
  )

  test.each<[string, object, { group?: string | null }, string | undefined]>([
    ['is in a queue with its own limits', { queue: 'ocr', limits: { perGroup } }, {}, 'acme'],
    ['is in the queue of a third kind', { queue: 'third' }, {}, 'acme'],
    ['is in a queue without limits', {}, {}, undefined],
    ['is in a queue with a total limit', { queue: 'ocr', limits: perGroup }, {}, undefined],
    ['declares a group', { queue, group: 'own' }, {}, 'own'],
    ['computes no group', { queue, group: () => undefined }, {}, undefined],
    ['is passed a group', { queue }, { group: 'other' }, 'other'],
    ['is passed null', { queue, group: 'own' }, { group: null }, undefined],
  ])('that %s', async (_title, ofKind, options, group) => {
    await using bench = await createBench()
    const kind = defineJob('page', ofKind)
    await bench.mill.enqueue(limited)
    await bench.drain(limited, (run) => run.call(kind, undefined, options), kind)
    expect([bench.groups, bench.codes]).toEqual([[group], []])
  })

  test('that started without a group is neither repeated nor a mismatch', async () => {
    await using bench = await createBench()
    const { id } = await bench.mill.enqueue(unlimited)
    await bench.drain(unlimited, gatherLater)
    await bench.drain(limited, gatherLater)
    expect([bench.groups, bench.codes]).toEqual([[undefined, undefined], []])
    expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  })
})

describe('a follow-up', () => {
  test.each([
    ['acme', 'acme'],
    [null, undefined],
  ])('is refused until it passes the group %s', async (group, expected) => {
    await using bench = await createBench()
    const { id } = await bench.mill.enqueue(limited)
    await expect(bench.drain(limited, caught)).rejects.toThrow(REFUSED)
    expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
    await continueRefused(bench.mill)
    await bench.drain(limited, (run) => run.enqueue(page, 1, { group }))
    expect(bench.groups).toEqual([expected])
  })

  test.each<[string, object, object, string | undefined]>([
    ['its parent has none', { queue, limits: { perGroup } }, { queue }, undefined],
    ['its queue has no such limits', { queue, group: 'a', limits: { perGroup } }, {}, undefined],
    ['its kind has one', { queue, group: 'a', limits: { perGroup } }, { queue, group: 'b' }, 'b'],
  ])('needs no group if %s', async (_title, ofParent, ofKind, group) => {
    await using bench = await createBench()
    const [parent, kind] = [defineJob('document', ofParent), defineJob('page', ofKind)]
    await bench.mill.enqueue(parent)
    await bench.drain(parent, (run) => run.enqueue(kind, undefined), kind)
    expect(bench.groups).toEqual([group])
  })

  test('is refused if only another worker declares the limits', { tags: ['slow'] }, async () => {
    await using t = await manualSetup()
    const other = defineJob('other', { queue, limits: { perGroup } })
    await t.mill
      .worker()
      .handle(other, () => undefined)
      .run({ until: 'idle' })
    const { id } = await t.mill.enqueue(unlimited)
    await t.mill
      .worker()
      .handle(unlimited, (_, run) => run.enqueue(page, 1))
      .run({ until: 'idle' })
    const { reasons } = await t.mill.jobs.explain(id)
    expect(reasons[0]).toMatchObject({ mistake: 'missing-group' })
  })

  test('keeps group: null when the options of its kind are applied', async () => {
    await using bench = await createBench()
    const kind = defineJob('page', { queue, group: 'own' })
    await bench.mill.enqueue(limited)
    const body: Body = (run) => run.enqueue(kind, undefined, { group: null, delay: '90s' })
    await bench.drain(limited, body, kind)
    await bench.mill.jobs.applyOptions(kind)
    await bench.drain(limited, body, kind)
    expect(bench.groups).toEqual([undefined])
  })

  for (const [before, after] of [
    [undefined, 'acme'],
    [undefined, null],
    ['acme', 'acme'],
  ]) {
    test(
      `that a pause has written in group ${before} is not repeated with ${after}`,
      slowUnless(before === undefined && after === 'acme'),
      async () => {
        await using bench = await createBench()
        const { id } = await bench.mill.enqueue(unlimited)
        await bench.drain(unlimited, withGroup(before))
        await bench.drain(limited, withGroup(after))
        expect(bench.groups).toEqual([before])
        expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
      },
    )
  }

  test(
    'that 0.7.0 has saved without a name is replaced by one with a name and a group',
    { tags: ['slow'] },
    async () => {
      await using t = await manualSetup()
      const options = { queue, group: 'acme', carry: { page: 0 } }
      await t.mill.enqueue(defineJob('document', options))
      await t.mill
        .worker()
        .handle(defineJob('document', options), async (_, run) => {
          await run.enqueue(page, 1, { name: 'page' })
          run.carry.page = 1
          throw new Error('the provider is down')
        })
        .run({ until: 'idle' })
      const unnamed = `update follow_ups set calls = (calls::jsonb #- '{calls,0,name}')::json`
      expect((await t.sql.query(unnamed)).rowCount).toBe(1)
      t.clock.leap(60_000)
      await t.mill
        .worker()
        .handle(defineJob('document', { ...options, limits: { perGroup } }), (_, run) =>
          run.enqueue(page, 1, { name: 'page', group: run.group }),
        )
        .run({ until: 'idle' })
      expect((await t.mill.jobs.list({ kind: page }).page()).items).toMatchObject([
        { group: 'acme' },
      ])
    },
  )
})

test("an operator's limit applies to children, and reports a follow-up without stopping its job", async () => {
  await using bench = await createBench()
  await bench.mill.queues.limit(queue, { perGroup })
  await bench.mill.enqueue(unlimited)
  await bench.drain(unlimited, async (run) => {
    await run.call(page, 1)
    await run.enqueue(page, 2)
  })
  expect([bench.groups, bench.codes]).toEqual([['acme', undefined], ['missing-group']])
})
