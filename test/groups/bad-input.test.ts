// @module-tag slow
import { describe, expect, test } from 'vitest'
import {
  defineHandlers,
  defineJob,
  InvalidNameError,
  InvalidOptionError,
  RateLimited,
  typed,
  UnknownKindError,
} from '../../src/index.ts'
import { runHandler } from '../../src/testing/index.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'

const sync = defineJob('sync', { queue: 'sync' })

/** As from JavaScript, where no compiler checks it. */
// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the test passes wrong types
const unchecked = (value: unknown): never => value as never

async function errorOf(call: () => unknown): Promise<unknown> {
  try {
    await call()
  } catch (error) {
    return error
  }
  return undefined
}

async function assertError(
  call: () => unknown,
  type: abstract new (...args: never[]) => Error,
  message: RegExp,
): Promise<void> {
  const error = await errorOf(call)
  expect(error).toBeInstanceOf(type)
  expect(error).toHaveProperty('message', expect.stringMatching(message))
}

describe('groups', () => {
  const BAD_GROUPS: readonly (readonly [unknown, RegExp])[] = [
    ['', /empty/],
    ['é'.repeat(101), /200/],
    ['a\u0000', /U\+0000|NUL/],
    ['a\u001Fb', /U\+001F/],
    ['a\uD800', /surrogate/],
    [42, /42.*String\(/],
    [null, /name of a group/],
    [Promise.resolve('acme'), /synchronous/],
  ]

  test('every call rejects a bad group before it sends a statement', async () => {
    await using t = await manualSetup()
    const { mill } = t
    await mill.enqueue(sync)
    using statements = watchStatements(t.schema)
    for (const [value, message] of BAD_GROUPS) {
      const group = unchecked(value)
      for (const call of [
        () => defineJob('fixed', { group }),
        () => mill.enqueue(defineJob('derived', { group: () => group })),
        () => mill.enqueue(sync, undefined, { group }),
        () => mill.enqueueMany(sync, [undefined], { group }),
        () => mill.schedule('nightly', { kind: sync, every: '1d', group }),
        () => mill.queues.pause('sync', { group }),
        () => mill.queues.resume('sync', { group }),
        () => mill.queues.next('sync', { group }),
        () => mill.queues.limit('sync', { concurrency: 1 }, { group }),
        () => mill.jobs.list({ group }).page(),
        () => mill.jobs.dead({ group }).page(),
        () => mill.jobs.cancel({ group }),
      ])
        await assertError(call, InvalidNameError, message)
    }
    expect(statements.names).toEqual([])
  })

  test('SQL rejects a bad group with SQLSTATE 22023', async () => {
    await using t = await manualSetup()
    for (const group of ['', 'é'.repeat(101), 'a\u001Fb']) {
      await expect(
        t.sql.query(`select enqueue_in_group($1, 'sync')`, [group]),
      ).rejects.toMatchObject({ code: '22023' })
    }
  })

  test('undefined is no group, and other text stays as it is', async () => {
    await using t = await manualSetup()
    const kind = defineJob('derived', { input: typed<{ of?: string }>(), group: ({ of }) => of })
    const groups = ['é'.repeat(100), ' ', '*', 'a,"b"\\{c}\n', 'NULL', 'millrace.x']
    await t.mill.enqueueMany(kind, [{}, ...groups.map((of) => ({ of }))])
    const { items } = await t.mill.jobs.list({}, { order: 'oldest' }).page()
    expect(items.map(({ group }) => group)).toEqual([undefined, ...groups])
    expect(items[0]).not.toHaveProperty('group')
    for (const group of groups)
      expect((await t.mill.jobs.list({ group }).page()).items).toMatchObject([{ group }])
  })

  test('a pause or a limit with an undefined group does not hit all tenants', async () => {
    await using t = await manualSetup()
    const options = unchecked({ group: undefined })
    for (const call of [
      () => t.mill.queues.pause('sync', options),
      () => t.mill.queues.resume('sync', options),
      () => t.mill.queues.limit('sync', { concurrency: 1 }, options),
    ])
      await assertError(call, InvalidOptionError, /whole queue/)
  })

  test('a filter with an undefined group does not change the jobs of all tenants', async () => {
    await using t = await manualSetup()
    await t.mill.enqueue(sync, undefined, { group: 'acme' })
    await assertError(
      () => t.mill.jobs.cancel(unchecked({ group: undefined })),
      InvalidOptionError,
      /./,
    )
  })

  test.each(['group', 'cost'])('the caller gets the error of a function for %s', async (option) => {
    await using t = await manualSetup()
    const error = new Error('no tenant')
    const kind = defineJob('derived', {
      [option]: () => {
        throw error
      },
    })
    await expect(t.mill.enqueue(kind)).rejects.toBe(error)
  })

  test('they are not defaults of a queue', async () => {
    await using t = await manualSetup()
    for (const defaults of [{ group: 'acme' }, { cost: 2 }])
      await expect(t.mill.queues.set('sync', unchecked(defaults))).rejects.toThrow(
        InvalidOptionError,
      )
  })
})

const rate = (more: object): object => ({ rate: { limit: 10, per: '1s', ...more } })

describe('limits', () => {
  test('a kind and an override reject the same limits, with the value and the fix', async () => {
    await using t = await manualSetup()
    using statements = watchStatements(t.schema)
    const cases: readonly (readonly [object, RegExp])[] = [
      [{ concurrency: 0 }, /got 0.*queues\.pause\(\)/],
      [{ concurrency: -1 }, /got -1.*from 1 to 10.000/],
      [{ concurrency: 1.5 }, /got 1\.5/],
      [{ concurrency: Number.NaN }, /got NaN/],
      [{ concurrency: 10_001 }, /from 1 to 10.000/],
      [{ concurrency: '5' }, /Number\(\)/],
      [{ perGroup: { concurrency: 0 } }, /perGroup\.concurrency/],
      [{ perGroup: 2 }, /perGroup.*got 2/],
      [rate({ limit: 0 }), /rate\.limit" got 0/],
      [rate({ limit: 0.5 }), /a longer period/],
      [rate({ limit: 2.5 }), /Math\.ceil\(\)/],
      [rate({ limit: 1e9 + 1 }), /from 1 to 1.000.000.000/],
      [rate({ burst: 1.5 }), /Math\.ceil\(\)/],
      [rate({ burst: 11 }), /burst" got 11.*from 1 to 10\b/],
      [rate({ per: 60 }), /milliseconds.*'60s'/],
      [rate({ per: '99ms' }), /at least 100 ms/],
      [rate({ per: '25h' }), /per" got "25h"/],
      [rate({ per: undefined }), /rate\.per/],
      [{ rate: 10 }, /limit, per, burst/],
    ]
    for (const [value, message] of cases) {
      const limits = unchecked(value)
      await assertError(() => defineJob('a', { queue: 'a', limits }), InvalidOptionError, message)
      await assertError(() => t.mill.queues.limit('a', limits), InvalidOptionError, message)
    }
    expect(statements.names).toEqual([])
  })

  test.each([0, -1, 1.5, 1e9 + 1, Number.NaN, '3'])('a cost of %j is rejected', async (value) => {
    const cost = unchecked(value)
    await assertError(() => defineJob('a', { cost }), InvalidOptionError, /from 1 to 1.000.000.000/)
  })

  test.each([undefined, () => 'sync'])('they need one named queue', async (queue) => {
    const define = (): unknown => defineJob('a', { queue, limits: { concurrency: 1 } })
    await assertError(define, InvalidOptionError, /name it.*use group/)
  })

  test('two kinds of a worker cannot declare different limits for one queue', async () => {
    await using t = await manualSetup()
    const one = defineJob('one', { queue: 'api', limits: { concurrency: 1 } })
    const two = defineJob('two', { queue: 'api', limits: { concurrency: 2 } })
    const worker = t.mill.worker().handle(one, nothing).handle(two, nothing)
    await assertError(() => worker.start(), InvalidOptionError, /"one" and "two".*"api"/)
    expect((await t.sql.query('select from queue_limits')).rowCount).toBe(0)
  })

  test('perGroup cannot be set for one group', async () => {
    await using t = await manualSetup()
    const limits = unchecked({ perGroup: { concurrency: 1 } })
    const call = (): unknown => t.mill.queues.limit('sync', limits, { group: 'acme' })
    await assertError(call, InvalidOptionError, /Pass \{ concurrency, rate \}/)
  })

  test('an override for an unknown queue or group is stored', async () => {
    await using t = await manualSetup()
    await t.mill.enqueue(sync)
    await t.mill.queues.limit('later', { concurrency: 1 })
    await t.mill.queues.limit('new', { concurrency: 2 }, { group: 'nobody' })
    const [later, , plain] = await t.mill.queues.list()
    expect(later).toMatchObject({ queue: 'later', limits: { effective: { concurrency: 1 } } })
    expect(plain).not.toHaveProperty('limits')
    expect((await t.mill.queues.groups('new').page()).items).toMatchObject([
      { group: 'nobody', override: { concurrency: 2 } },
    ])
  })

  test.each<readonly [object, string]>([
    [{ limiter: {} }, 'limits.rate'],
    [{ rateLimit: {} }, 'limits.rate'],
    [{ groupConcurrency: 1 }, 'limits.perGroup.concurrency'],
    [{ concurrencyKey: 'a' }, 'group'],
    [{ limits: { groupConcurrency: 1 } }, 'perGroup.concurrency'],
    [{ limits: { rate: { max: 1 } } }, 'limit'],
    [{ limits: { rate: { limit: 1, duration: 1 } } }, 'per'],
  ])('for %j of other queues the error names %s', async (options, ours) => {
    const define = (): unknown => defineJob('a', { queue: 'a', ...options })
    await assertError(define, InvalidOptionError, new RegExp(`Use ${ours}\\.`))
  })
})

describe('RateLimited', () => {
  const now = new Date(NOON)
  const runWith = (until: number | Date) =>
    runHandler(
      defineHandlers().handle(sync, () => Promise.reject(new RateLimited(until))),
      sync,
      undefined,
      { now },
    )

  test.each([0, -5, 99, new Date(NOON - 1_000)])('%s counts as 100 ms', async (until) => {
    expect(await runWith(until)).toMatchObject({ outcome: 'paused', dueAt: new Date(NOON + 100) })
  })
})

describe('batches', () => {
  test.each<readonly [object | undefined, RegExp]>([
    [undefined, /size/],
    [{}, /size.*from 1 to 1.000/],
    [{ size: 0 }, /got 0.*from 1 to 1.000/],
    [{ size: 1.5 }, /got 1\.5/],
    [{ size: 1_001 }, /from 1 to 1.000/],
    [{ size: 2, within: '61s' }, /within" got "61s"/],
    [{ size: 2, within: -1 }, /within" got -1/],
    [{ size: 2, perGroup: 'yes' }, /true or false/],
    [{ size: 2, concurrency: 0 }, /at least 1/],
    [{ batchSize: 2 }, /Use size/],
  ])('the options %j are rejected', async (options, message) => {
    const add = (): unknown => defineHandlers().handleMany(sync, nothing, unchecked(options))
    await assertError(add, InvalidOptionError, message)
  })

  test('a kind cannot have both handle and handleMany', async () => {
    const handlers = defineHandlers().handle(sync, nothing)
    const add = (): unknown => handlers.handleMany(sync, unchecked(nothing), { size: 2 })
    await assertError(add, UnknownKindError, /already has a handler/)
  })
})

function nothing(): void {}
