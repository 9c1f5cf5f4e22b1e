import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { Run } from 'millrace'
import { replayJob, runHandler, testMill } from 'millrace/testing'
import { collect } from '../support/collect.ts'
import { poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { slowUnless } from '../support/tags.ts'
import { child, endOf, fail, startFlow, workOnChildren } from './flows.ts'

const page = defineJob('page', { input: typed<number>(), result: typed<unknown>() })
const book = defineJob('book', { result: typed<unknown>(), signals: { go: typed<null>() } })

type BookRun = Run<typeof book>

const PAGES = { kind: 'page' } as const
const NAMED = { name: 'pages' }
const SETTLED = { name: 'pages', settled: true } as const

const join = (run: BookRun, pages: AsyncIterable<unknown>, name = 'join') =>
  run.step(name, async () => JSON.stringify(await collect(pages)))
const gatherAndJoin = async (run: BookRun) => join(run, await run.gather(page, [3, 2, 1], NAMED))
const refund = (run: BookRun) => run.step('refund', () => 'refunded')

/** Pages in `broken` give up. `calls` lists the inputs of the pages that ran. */
async function start(
  parent: (run: BookRun) => unknown,
  { broken = [], onPage = (number) => `p${number}` }: Children = {},
) {
  const mill = await testMill({ database: await poolOfFile() })
  const calls: number[] = []
  const state = { parent, broken }
  const handlers = defineHandlers()
    .handle(book, (_input, run) => state.parent(run))
    .handle(page, (number, run) => {
      calls.push(number)
      return state.broken.includes(number) ? fail(new GiveUp('torn')) : onPage(number, run)
    })
  const { id } = await mill.enqueue(book)
  async function drain(): Promise<unknown> {
    await mill.drain(handlers, { for: '1m' })
    const job = await mill.jobs.get(id)
    if (job?.state === 'dead') return `${job.error?.name}: ${job.error?.message}`
    return job?.state === 'completed' ? job.result : job?.state
  }
  const pageIds = async (filter: { state?: 'dead' } = {}) =>
    (await collect(mill.jobs.list({ ...PAGES, ...filter }))).map((job) => job.id)
  const resume = () => mill.signal(book, id, 'go', null).then(drain)
  return {
    mill,
    id,
    calls,
    state,
    drain,
    resume,
    pageIds,
    [Symbol.asyncDispose]: () => mill.close(),
  }
}

async function lastErrorOf({ mill, id }: Awaited<ReturnType<typeof start>>): Promise<unknown> {
  const entry = (await collect(mill.jobs.journal(id))).at(-1)
  return entry !== undefined && 'error' in entry ? entry.error?.message : undefined
}

interface Children {
  readonly broken?: readonly number[]
  readonly onPage?: (number: number, run: Run<typeof page>) => unknown
}

/** Reads the results only after the signal. */
const joinLater = (settled: boolean) => async (run: BookRun) => {
  const pages = await run.gather(page, [3, 2, 1], { ...NAMED, settled })
  await run.waitFor('go', { timeout: '1d' })
  return JSON.parse(await join(run, pages))
}

describe('results', () => {
  test('are in the order of the inputs, although the children end in another', async () => {
    await using t = await start(gatherAndJoin, {
      onPage: async (number, run) => run.sleep('work', number * 1_000).then(() => `p${number}`),
    })

    expect(await t.drain()).toBe('["p3","p2","p1"]')
  })

  test('keep null and any text, can be read twice, and may be empty', async () => {
    const values = [null, 'a\u0000\ud800', [], { a: [1] }]
    const seen: unknown[] = []
    await using t = await start(
      async (run) => {
        const none = await run.gather(page, [], { name: 'none' })
        const pages = await run.gather(page, values.keys())
        await run.step('read', async () => {
          seen.push(await collect(none), await collect(pages), await collect(pages))
        })
      },
      { onPage: (index) => values[index] },
    )
    await t.drain()

    expect(seen).toStrictEqual([[], values, values])
  })

  test('are null if a child with a declared result returns nothing', async () => {
    await using t = await start(gatherAndJoin, { onPage: () => undefined })

    expect(await t.drain()).toBe('[null,null,null]')
  })

  test('are read on demand, about 2 MB at a time', async () => {
    const numbers = Array.from({ length: 25 }, (_none, index) => index)
    const reads: number[] = []
    await using t = await setup()
    using statements = watchStatements(t.schema)
    await workOnChildren(t.mill, (number) => String(number).padEnd(200_000))
    const id = await startFlow(t.mill, async (run) => {
      const texts = await run.gather(child, numbers)
      return run.step('read', async () => {
        const seen = []
        for await (const text of texts) {
          seen.push(Number(text))
          reads.push(statements.count('read_child_outcomes'))
        }
        return seen
      })
    })

    expect(await endOf(t, id)).toEqual(numbers)
    expect(reads).toEqual(numbers.map((index) => 1 + Math.floor(index / 10)))
  })

  for (const method of ['remove', 'cleanup']) {
    test(
      `and errors survive ${method} of the children`,
      slowUnless(method === 'cleanup'),
      async () => {
        await using t = await start(joinLater(true), { broken: [2] })
        await t.drain()
        const [dead] = await t.pageIds({ state: 'dead' })
        if (method === 'remove') await t.mill.jobs.remove(await t.pageIds())
        else {
          for (const state of ['completed', 'dead'] as const)
            await t.mill.jobs.cleanup({ ...PAGES, state, finishedBefore: '1s' })
        }

        expect(await t.pageIds()).toEqual([])
        expect(await t.resume()).toEqual([
          { index: 0, id: expect.any(String), state: 'completed', result: 'p3' },
          {
            index: 1,
            id: dead,
            state: 'dead',
            error: expect.objectContaining({ message: 'torn' }),
          },
          { index: 2, id: expect.any(String), state: 'completed', result: 'p1' },
        ])
      },
    )
  }

  for (const isDeleted of [false, true]) {
    test(
      `include a child that completed late (deleted: ${isDeleted})`,
      slowUnless(isDeleted),
      async () => {
        await using t = await start(joinLater(true), { broken: [2] })
        await t.drain()
        t.state.broken = []
        await t.mill.jobs.retry(await t.pageIds({ state: 'dead' }))
        await t.drain()
        if (isDeleted) await t.mill.jobs.remove(await t.pageIds())

        expect(await t.resume()).toMatchObject([
          { result: 'p3' },
          { result: 'p2' },
          { result: 'p1' },
        ])
      },
    )
  }

  test('cannot be read outside a step', async () => {
    await using t = await start(async (run) => collect(await run.gather(page, [1], NAMED)))

    expect(await t.drain()).toContain('can be read only inside run.step()')
  })
})

describe('a child that did not complete', () => {
  test('makes the parent give up once all have ended, and a retry repeats only that child', async () => {
    await using t = await start(gatherAndJoin, {
      broken: [3],
      onPage: (number, run) =>
        number === 1 ? run.sleep('slow', '90s').then(() => 'p1') : `p${number}`,
    })
    expect(await t.drain()).toBe('pending')
    expect(await t.drain()).toContain(
      'GiveUp: not all 3 child jobs of "pages" have completed: 1 dead, 0 cancelled.',
    )
    t.state.broken = []
    t.calls.length = 0

    expect(await t.mill.jobs.retry({ kind: 'book' })).toMatchObject({ applied: 1 })
    expect(await t.drain()).toBe('["p3","p2","p1"]')
    expect(t.calls).toEqual([3])
  })

  test('is repeated by a retry, although steps ran before the handler awaited the failure', async () => {
    await using t = await start(
      async (run) => {
        const pages = run.gather(page, [3, 2, 1], NAMED)
        await run.sleep('render', '10s')
        await run.step('archive', () => undefined)
        return join(run, await pages)
      },
      { broken: [2] },
    )
    expect(await t.drain()).toContain('1 dead')
    t.state.broken = []
    t.calls.length = 0

    expect(await t.mill.jobs.retry({ kind: 'book' })).toMatchObject({ applied: 1 })
    expect(await t.drain()).toBe('["p3","p2","p1"]')
    expect(t.calls).toEqual([2])
  })

  test('is not repeated if the handler awaited the failure late, and refunded', async () => {
    await using t = await start(
      async (run) => {
        const pages = run.gather(page, [2], NAMED)
        await run.sleep('render', '10s')
        await run.step('archive', () => undefined)
        await pages.catch((error: unknown) => refund(run).then(() => Promise.reject(error)))
      },
      { broken: [2] },
    )
    await t.drain()
    await t.mill.jobs.retry(t.id)
    await t.drain()

    expect(t.calls).toEqual([2])
  })

  test('does not hide an input that a later run adds', async () => {
    const inputs = [2]
    await using t = await start(
      async (run) => {
        await run.gather(page, inputs, SETTLED)
        await run.waitFor('go', { timeout: '1d' })
      },
      { broken: [2] },
    )
    await t.drain()
    inputs.push(1)

    expect(await t.resume()).toBe('pending')
    expect(await lastErrorOf(t)).toContain('another kind or input')
  })

  test(
    'may be retried by a filter and deleted before its dead parent is retried',
    { tags: ['slow'] },
    async () => {
      await using t = await start(gatherAndJoin, { broken: [2] })
      await t.drain()
      t.state.broken = []
      expect(await t.mill.jobs.retry(PAGES)).toMatchObject({ applied: 1 })
      await t.drain()
      await t.mill.jobs.remove(await t.pageIds())
      t.calls.length = 0
      await t.mill.jobs.retry(t.id)

      expect(await t.drain()).toBe('["p3","p2","p1"]')
      expect(t.calls).toEqual([])
    },
  )

  const reactions: [string, (run: BookRun, error: unknown) => unknown][] = [
    ['rethrew', (run, error) => refund(run).then(() => Promise.reject(error))],
    ['gave up', (run) => refund(run).then(() => fail(new GiveUp('refunded')))],
    ['completed', refund],
    ['waits', (run) => refund(run).then(() => run.sleep('idle', '1d'))],
    ['used no step', () => 'refunded'],
  ]

  for (const [title, onFailure] of reactions) {
    test(
      `is not repeated by a filter if the handler refunded and ${title}`,
      slowUnless(title === 'rethrew'),
      async () => {
        await using t = await start(
          (run) => gatherAndJoin(run).catch((error: unknown) => onFailure(run, error)),
          { broken: [2] },
        )
        await t.drain()
        t.state.broken = []
        t.calls.length = 0

        expect(await t.mill.jobs.retry(PAGES)).toMatchObject({
          applied: 0,
          blocked: [{ workflow: t.id, isCaught: true }],
        })
        expect(await t.mill.jobs.retry({ kind: 'book' }, { from: 'pages' })).toMatchObject({
          applied: 0,
        })
        for (const filter of [{ kind: 'book' }, { queue: 'default' }]) {
          await t.mill.jobs.retry(filter)
          await t.drain()
        }
        expect(t.calls).toEqual([])
      },
    )
  }

  test('is repeated after a refund by a retry by id from the call', async () => {
    await using t = await start(
      (run) => gatherAndJoin(run).catch(() => refund(run).then(() => fail(new GiveUp('refunded')))),
      { broken: [2] },
    )
    await t.drain()
    t.state.broken = []
    await t.mill.jobs.retry(t.id, { from: 'pages' })

    expect(await t.drain()).toBe('["p3","p2","p1"]')
  })

  test('is yielded with `settled` if it was cancelled', async () => {
    await using t = await start(async (run) => join(run, await run.gather(page, [1], SETTLED)), {
      onPage: (_number, run) => run.sleep('slow', '1d'),
    })
    await t.drain()
    const [id = ''] = await t.pageIds()
    await t.mill.jobs.cancel(id)

    expect(await t.drain()).toBe(
      JSON.stringify([{ index: 0, id, state: 'cancelled', error: null }]),
    )
  })
})

test.each([
  [false, ['p3', 'p2', 'p1']],
  [true, expect.stringContaining('the result at index 0 of "pages" was deleted with its job')],
])('a deploy changes callMany to gather (children deleted: %s)', async (isDeleted, expected) => {
  await using t = await start(async (run) => {
    await run.callMany(page, [3, 2, 1], NAMED)
    await run.waitFor('go', { timeout: '1d' })
  })
  await t.drain()
  if (isDeleted) await t.mill.jobs.remove(await t.pageIds())
  t.state.parent = joinLater(false)

  expect(await t.resume()).toEqual(expected)
  expect(t.calls).toHaveLength(3)
})

test.each([
  ['gather', { settled: 'yes' }, 'settled'],
  ['gather', { setled: true }, 'run.gather()'],
  ['callMany', { settled: 'yes' }, 'settled'],
] as const)('%s rejects %j before it starts a child', async (method, options, text) => {
  await using t = await start((run) => Reflect.apply(run[method], run, [page, [1], options]))

  expect(await t.drain()).toContain(text)
  expect(await t.pageIds()).toEqual([])
})

const release = (inputs: number[]) => async (run: BookRun) => {
  await join(run, await run.gather(page, inputs, NAMED))
  await run.waitFor('go', { timeout: '1d' })
}

test('replayJob replays a gather, and reports other inputs', async () => {
  await using t = await start(release([1, 2]))
  await t.drain()
  const replay = (inputs: number[]) =>
    replayJob(t.mill, t.id, {
      handlers: defineHandlers().handle(book, (_input, run) => release(inputs)(run)),
    })

  expect(await replay([1, 2])).toMatchObject({
    isCompatible: true,
    replayed: ['pages', 'join', 'go'],
  })
  expect(await replay([2, 1])).toMatchObject({ mismatched: [{ name: 'pages', reason: 'input' }] })
})

test('runHandler says that gather needs a database', async () => {
  const handlers = defineHandlers().handle(book, (_input, run) => gatherAndJoin(run))

  await expect(runHandler(handlers, book)).rejects.toThrow('needs a database')
})

const giveUp = (run: BookRun) => gatherAndJoin(run).catch(() => fail(new GiveUp('refunded')))

test("a handler's own GiveUp keeps a retry by filter from repeating the children", async () => {
  await using t = await start(giveUp, { broken: [2] })
  expect(await t.drain()).toBe('GiveUp: refunded')
  t.state.broken = []
  await t.mill.jobs.retry({ ...PAGES, state: 'dead' })
  await t.mill.jobs.retry({ kind: book, state: 'dead' })
  expect(await t.drain()).toBe('GiveUp: refunded')
  expect(t.calls.toSorted((a, b) => a - b)).toEqual([1, 2, 3])
})

test('a caught gather is marked like a discarded call, and a caught call is not', async () => {
  await using t = await setup()
  await workOnChildren(t.mill, () => fail(new GiveUp('torn')))
  const id = await startFlow(t.mill, async (run) => {
    await run.call(child, 1, { name: 'call' }).catch(() => undefined)
    await run.gather(child, [2], { name: 'gather' }).catch(() => undefined)
    await run.step('refund', () => undefined)
  })
  await endOf(t, id)

  const marks = 'select name, is_starting, generation from steps where is_handled order by name'
  expect((await t.sql.query(marks)).rows).toEqual([
    { name: 'call', is_starting: false, generation: null },
    { name: 'gather', is_starting: true, generation: 0 },
  ])
})

for (const [title, from] of [
  ['an array', (numbers) => numbers],
  ['map.values()', (numbers) => new Map(numbers.entries()).values()],
  ['an iterator helper', (numbers) => numbers.values().map((number) => number)],
] satisfies [string, (numbers: number[]) => Iterable<number>][]) {
  test(
    `${title} in another order fails the run, instead of getting the results of others`,
    slowUnless(title === 'an array'),
    async () => {
      await using t = await start(async (run) =>
        join(run, await run.gather(page, from(run.number === 1 ? [1, 2] : [2, 1]), NAMED)),
      )
      expect(await t.drain()).toBe('pending')
      expect(await lastErrorOf(t)).toContain('another kind or input')
    },
  )
}

test('the iterable is not stored as an empty object', async () => {
  await using t = await start(async (run) => {
    const pages = await run.gather(page, [1], NAMED)
    await run.step('join', (): unknown => pages)
  })
  expect(await t.drain()).toContain('only inside run.step()')
})
