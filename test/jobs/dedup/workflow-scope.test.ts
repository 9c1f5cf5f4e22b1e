import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import type { EnqueueOptions, HookInput, JobKind, Run } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { yieldToStarted } from '../../../src/worker/run/services/added-scope.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { continueRefused } from '../../support/refused-jobs.ts'
import { statementSetup } from '../../support/statement-setup.ts'
import { slowUnless } from '../../support/tags.ts'
import { addJob, publish } from '../add-job/calls.ts'

const MINUTE = 60_000
const REFUSED = "Refused 'missing-scope'"
const input = typed<number>()
const signals = { paid: input }
const plain = defineJob('order', { input, dedup: 'A-17' })
const recorded = defineJob('order', {
  input,
  dedup: { key: 'A-17', scope: 'record' },
  keep: { completed: '7d' },
})

function createShop() {
  const log: string[] = []
  async function handler(order: unknown, run: Pick<Run, 'step' | 'sleep'>): Promise<void> {
    await run.step('charge', () => log.push(`charge ${String(order)}`))
    await run.sleep('packing', '1h')
    await run.step('ship', () => log.push(`ship ${String(order)}`))
  }
  return { log, handler, handlersOf: (kind: JobKind) => defineHandlers().handle(kind, handler) }
}

type Shop = ReturnType<typeof createShop>

/** The refused jobs are continued, and a new worker does all that it can, and stops. */
async function deploy(t: ManualSetup, shop: Shop, kind: JobKind, afterMs = MINUTE): Promise<void> {
  t.clock.leap(afterMs)
  await continueRefused(t.mill)
  await t.mill.worker().use(shop.handlersOf(kind)).run({ until: 'idle' })
}

async function deployUntilDone(t: ManualSetup, shop: Shop, kind: JobKind): Promise<void> {
  for (let hour = 0; hour < 3; hour += 1) await deploy(t, shop, kind, 61 * MINUTE)
  expect((await t.sql.query('select from ready')).rowCount).toBe(0)
}

async function mistakeOf({ mill }: ManualSetup, id: string): Promise<unknown> {
  const [reason] = (await mill.jobs.explain(id)).reasons
  return reason?.code === 'refused' ? reason.mistake : undefined
}

async function inTransaction({ mill, sql }: ManualSetup, kind: JobKind, order: number) {
  await sql.query('begin')
  try {
    return await mill.in(sql).enqueue(kind, order)
  } finally {
    await sql.query('commit')
  }
}

/** The second call arrives during the first run, so it cannot be merged. */
async function refuseTwo(t: ManualSetup, kind: JobKind): Promise<void> {
  const ids = [(await t.mill.enqueue(kind, 1)).id]
  const worker = t.mill.worker().handle(kind, async (order, run) => {
    if (order === 1) ids.push((await t.mill.enqueue(kind, 2, { delay: '2h' })).id)
    await run.step('charge', () => undefined)
  })
  await worker.run({ until: 'idle' })
  expect(new Set(ids).size).toBe(2)
  expect(await mistakeOf(t, ids[0] ?? '')).toBe('missing-scope')
}

test.each([{ signals }, { steps: { timeout: '1m' } }] as const)(
  'a kind that declares %o is refused before any write, unless the call names a scope',
  async (options) => {
    await using t = await manualSetup()
    const kind = defineJob('order', { input, dedup: 'A-17', ...options })
    const keyless = defineJob('keyless', { input, ...options })
    await publish(t, [kind, keyless])
    for (const call of [
      () => t.mill.enqueue(kind, 1),
      () => t.mill.enqueue(keyless, 1, { dedup: 'A-17' }),
      () => t.mill.enqueueMany(kind, [1]),
      () => inTransaction(t, kind, 1),
      () => t.mill.schedule('orders', { every: '1h', kind, input: 1 }),
      () => addJob(t.sql, 'order', { payload: 1 }),
      () => addJob(t.sql, 'keyless', { payload: 1, dedup_key: 'A-17' }),
    ])
      await expect(call()).rejects.toThrow(/dedup.scope/)
    expect((await t.sql.query('select from jobs')).rowCount).toBe(0)

    await t.mill.enqueue(kind, 1, { dedup: { scope: 'pending' } })
    await t.mill.enqueue(keyless, 1)
    await addJob(t.sql, 'order', { payload: 1, dedup_scope: 'live' })
  },
)

test('such a kind is refused as a follow-up, and runs as a child, which has no key', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const kind = defineJob('order', { input, dedup: 'A-17', signals })
  const parent = defineJob('parent', { input: typed<'child' | 'follow-up'>() })
  const shop = createShop()
  const handlers = defineHandlers()
    .handle(kind, (order, run) => shop.handler(order, run))
    .handle(parent, (how, run) =>
      how === 'child' ? run.call(kind, 1, { dedup: null }) : run.enqueue(kind, 2),
    )
  await mill.enqueue(parent, 'child')
  await mill.drain(handlers, { for: '2h' })
  await mill.enqueue(parent, 'follow-up')
  await expect(mill.drain(handlers)).rejects.toThrow(REFUSED)
  expect(shop.log).toEqual(['charge 1', 'ship 1'])
})

test('otherwise the run is refused before any step, and neither fails nor fires a hook', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const refund = defineJob('refund', { input: typed<HookInput>() })
  const kind = defineJob('order', { dedup: 'A-17', whenDead: refund, retry: { failures: 1 } })
  const sent: string[] = []
  const handlers = defineHandlers().handle(kind, (_, run) =>
    Promise.allSettled(['mail', 'sms'].map((name) => run.step(name, () => sent.push(name)))),
  )
  const { id } = await mill.enqueue(kind)
  await expect(mill.drain(handlers)).rejects.toThrow(REFUSED)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  expect([...sent, ...(await mill.enqueued(refund))]).toEqual([])
})

for (const [title, enqueue] of [
  ['a bulk call', ({ mill }) => mill.enqueueMany(plain, [1])],
  ['a transaction', (t) => inTransaction(t, plain, 1)],
  // It uses the server's clock.
  [
    'add_job',
    async (t) => t.mill.jobs.reschedule(await addJob(t.sql, 'order', { payload: 1 }), { delay: 0 }),
  ],
  [
    'a schedule',
    async ({ mill }) => {
      await mill.schedule('orders', { every: '365d', kind: plain, input: 1 })
      await mill.schedules.runNow('orders')
    },
  ],
] satisfies [string, (t: ManualSetup) => Promise<unknown>][]) {
  test(
    `the job of ${title} is refused too, and continues with a scope`,
    slowUnless(title === 'add_job'),
    async () => {
      await using t = await manualSetup()
      const shop = createShop()
      await publish(t, [plain])
      await enqueue(t)
      await deploy(t, shop, plain)
      expect(shop.log).toEqual([])
      await deployUntilDone(t, shop, recorded)
      expect(shop.log).toEqual(['charge 1', 'ship 1'])
    },
  )
}

test.each<[string, object, EnqueueOptions?]>([
  ['a scope in the kind', { dedup: { key: 'A-17', scope: 'pending' } }],
  ['a scope in the call', { dedup: 'A-17' }, { dedup: { scope: 'pending' } }],
  ['a debounce', { dedup: { key: 'A-17', debounce: '1s', scope: 'pending' } }],
  ['a throttle', { dedup: { key: 'A-17', throttle: '1s' } }],
  ['independent jobs', { dedup: 'A-17', merge: 'independent' }],
])('with %s, a repeated call starts a second workflow', async (_title, options, call) => {
  await using mill = await testMill({ database: await poolOfFile() })
  const kind = defineJob('order', { input, ...options })
  const shop = createShop()
  for (const order of [1, 2]) {
    await mill.enqueue(kind, order, call)
    await mill.drain(shop.handlersOf(kind), { for: '1m' })
  }
  expect(shop.log).toEqual(['charge 1', 'charge 2'])
})

test('a copy needs no scope, and runs', async () => {
  await using t = await manualSetup()
  const shop = createShop()
  await t.mill.jobs.copy((await t.mill.enqueue(plain, 1)).id, { input: 2, kind: plain })
  await deploy(t, shop, plain)
  expect(shop.log).toEqual(['charge 2'])
})

describe('a job of 0.7.0', () => {
  for (const [title, enqueue] of [
    ['enqueue', ({ mill }) => mill.enqueue(plain, 2)],
    ['a transaction', (t) => inTransaction(t, plain, 2)],
    ['add_job', ({ sql }) => addJob(sql, 'order', { payload: 2 })],
  ] satisfies [string, (t: ManualSetup) => Promise<unknown>][]) {
    test(
      `finishes after ${title} has replaced its input`,
      slowUnless(title === 'a transaction'),
      async () => {
        await using t = await manualSetup()
        const shop = createShop()
        await publish(t, [plain])
        await t.mill.enqueue(plain, 1)
        await t.sql.query(`update jobs set options = '{"isReplacing":true}'`)
        await enqueue(t)
        await enqueue(t)
        await deployUntilDone(t, shop, plain)
        expect(shop.log).toEqual(['charge 2', 'ship 2'])
      },
    )
  }

  test(
    'finishes if a worker that ignores the mark has started it',
    { tags: ['slow'] },
    async () => {
      await using t = await manualSetup()
      const shop = createShop()
      await t.mill.enqueue(plain, 1)
      await deploy(t, shop, recorded)
      await deployUntilDone(t, shop, plain)
      expect(shop.log).toEqual(['charge 1', 'ship 1'])
    },
  )
})

describe('the deploy that adds a scope', () => {
  test.each(['record', 'live'] as const)(
    '%s charges once for calls during and after the refusal, also from old code',
    { tags: ['slow'] },
    async (scope) => {
      await using t = await manualSetup()
      const shop = createShop()
      const scoped = defineJob('order', {
        input,
        dedup: { key: 'A-17', scope },
        keep: { completed: '7d' },
      })
      const { id } = await t.mill.enqueue(plain, 1)
      await deploy(t, shop, plain)
      expect(await t.mill.enqueue(plain, 1)).toMatchObject({ id })
      await deploy(t, shop, plain)
      expect(await mistakeOf(t, id)).toBe('missing-scope')

      await deploy(t, shop, scoped)
      expect(await t.mill.enqueue(scoped, 1)).toMatchObject({ id, outcome: 'kept' })
      const late = await t.mill.enqueue(plain, 1)
      await deployUntilDone(t, shop, scoped)
      expect(shop.log).toEqual(['charge 1', 'ship 1'])
      expect(await t.mill.jobs.get(late.id)).toMatchObject({ state: 'cancelled', supersededBy: id })
    },
  )

  for (const [scope, merge] of [
    ['record', 'replace'],
    ['record', 'keep'],
    ['live', 'keep'],
  ] as const) {
    test(
      `${scope} runs one of two waiting jobs, with merge ${merge}`,
      slowUnless(merge === 'replace' || scope === 'live'),
      async () => {
        await using t = await manualSetup()
        const shop = createShop()
        const refund = defineJob('refund', { input: typed<HookInput>() })
        await refuseTwo(
          t,
          defineJob('order', { input, dedup: 'A-17', merge, whenCancelled: refund }),
        )
        const scoped = defineJob('order', {
          input,
          dedup: { key: 'A-17', scope },
          keep: { completed: '7d' },
        })
        await deploy(t, shop, scoped)
        await deployUntilDone(t, shop, scoped)
        expect(shop.log).toEqual(['charge 1', 'ship 1'])
      },
    )
  }

  test('live with rerun runs the second job after the first', async () => {
    await using t = await manualSetup()
    const shop = createShop()
    const scoped = defineJob('order', { input, dedup: { key: 'A-17', scope: 'live', rerun: true } })
    await t.mill.enqueue(plain, 1)
    await deploy(t, shop, scoped)
    await t.mill.enqueue(plain, 2)
    await deploy(t, shop, scoped)
    expect(shop.log).toEqual(['charge 1'])
    await deployUntilDone(t, shop, scoped)
    expect(shop.log).toEqual(['charge 1', 'ship 1', 'charge 2', 'ship 2'])
  })

  for (const [scope, steps] of [
    ['live', 4],
    ['record', 2],
  ] as const) {
    test(
      `${scope} takes ${steps} steps if a call came after the first workflow`,
      slowUnless(scope === 'live'),
      async () => {
        await using t = await manualSetup()
        const shop = createShop()
        const scoped = defineJob('order', {
          input,
          dedup: { key: 'A-17', scope },
          keep: { completed: '7d' },
        })
        for (const order of [1, 2]) {
          await t.mill.enqueue(plain, order)
          await deployUntilDone(t, shop, scoped)
        }
        expect(shop.log).toHaveLength(steps)
      },
    )
  }

  test('continues a job whose key only its call has passed, and keeps other keys apart', async () => {
    await using t = await manualSetup()
    const shop = createShop()
    const keyless = defineJob('order', { input })
    const { id } = await t.mill.enqueue(keyless, 1, { dedup: 'A-17' })
    await deploy(t, shop, keyless)
    expect(JSON.stringify(await t.mill.jobs.explain(id))).toContain('key: () => undefined')
    await t.mill.enqueue(keyless, 2, { dedup: 'B-4', delay: '2h' })
    const scoped = defineJob('order', {
      input,
      dedup: { key: () => undefined, scope: 'record' },
      keep: { completed: '7d' },
    })
    await deployUntilDone(t, shop, scoped)
    expect(shop.log.toSorted()).toEqual(['charge 1', 'charge 2', 'ship 1', 'ship 2'])
  })
})

test('only the run that has the lease changes the rules of its job, and may repeat that', async () => {
  await using t = await statementSetup()
  await t.mill.enqueue(recorded, 1)
  await t.mill.worker().use(createShop().handlersOf(recorded)).run({ until: 'idle' })
  const { id } = await t.mill.enqueue(plain, 2)
  await t.mill.claim({ kinds: [plain] })
  const [worker] = await t.rows('select worker from leases')
  const own = { id, run: 1, worker: String(worker), scope: 'record', options: null } as const
  for (const other of [{ run: 2 }, { worker: 'another' }])
    expect(await t.run(yieldToStarted, { ...own, ...other })).toHaveLength(0)
  for (const _ of [1, 2]) expect(await t.run(yieldToStarted, own)).toHaveLength(1)
  expect(await t.rows('select id from jobs where overtaken_by is not null')).toEqual([id])
})
