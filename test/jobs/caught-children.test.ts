import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, open, typed } from 'millrace'
import type { Mill, Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { child, childrenOf, fail, flow, untilSuspended, workOn } from '../workflows/flows.ts'

const ONCE = { retry: { failures: 1 } }
const order = defineJob('order', { ...ONCE, signals: { packed: typed<null>() } })
const pack = defineJob('pack', ONCE)
const ship = defineJob('ship', ONCE)

type OrderRun = Run<typeof order>

const SHIPMENTS = { kind: 'ship' } as const
const newMill = async () => testMill({ database: await poolOfFile() })
const children = defineHandlers()
  .handle(pack, (_input, run) => run.call(ship, undefined))
  .handle(ship, () => fail())
const refund = (run: OrderRun) => run.step('refund', () => undefined)
const idOf = async (mill: Mill, kind: string) =>
  (await mill.jobs.list({ kind }).page()).items[0]?.id ?? ''

function ordering(
  called: typeof ship | typeof pack,
  onFailure: (run: OrderRun, error: unknown) => unknown,
) {
  let hasFailed = false
  return defineHandlers().handle(order, async (_input, run) => {
    // After a restart.
    if (hasFailed) return run.sleep('idle', '1d')
    try {
      await run.call(called, undefined)
    } catch (error) {
      hasFailed = true
      await onFailure(run, error)
    }
  })
}

async function expectSkipped(mill: Mill, workflow: string) {
  const id = await idOf(mill, 'ship')
  for (const dryRun of [true, false]) {
    expect(await mill.jobs.retry(SHIPMENTS, { dryRun })).toEqual({
      matched: 1,
      applied: 0,
      skipped: 1,
      blocked: [{ id, reason: 'hook-has-run', workflow, isCaught: true }],
      next: null,
    })
  }
}

const REACTIONS: Record<string, (run: OrderRun, error: unknown) => unknown> = {
  'refunds and completes': refund,
  'completes without a step': () => undefined,
  'is still live': (run) => run.sleep('cool off', '1d'),
  restarts: (run) => run.restart(undefined),
  'refunds and gives up': (run) => refund(run).then(() => Promise.reject(new GiveUp('refunded'))),
  'gives up without a step': (_run, cause) => Promise.reject(new GiveUp('refunded', { cause })),
}

describe.each([
  { level: 'child', called: ship },
  { level: 'grandchild', called: pack },
])('a retry by filter of a $level', ({ called }) => {
  for (const [name, reaction] of Object.entries(REACTIONS)) {
    const options = slowUnless(called === pack && name === 'refunds and completes')
    test(
      `skips it if the workflow catches the failure and ${name}, also after its deletion`,
      options,
      async () => {
        await using mill = await newMill()
        const { id } = await mill.enqueue(order)
        await mill.drain([ordering(called, reaction), children])

        await expectSkipped(mill, id)
        await mill.jobs.remove(id)
        await expectSkipped(mill, id)
        await mill.jobs.remove({ kind: 'pack' })
        await expectSkipped(mill, id)
        expect(await mill.jobs.retry(SHIPMENTS, { force: true })).toMatchObject({ applied: 1 })
      },
    )
  }

  test(
    'skips it after a cleanup of the workflow, and a retry by id does not',
    { tags: ['slow'] },
    async () => {
      await using mill = await newMill()
      const { id } = await mill.enqueue(order)
      await mill.drain([ordering(called, refund), children])
      await mill.jobs.cleanup({ state: 'completed', finishedBefore: new Date(8e12) })

      expect(await mill.jobs.get(id)).toBeNull()
      expect(await mill.jobs.retry({ state: 'dead' })).toMatchObject({ applied: 0 })
      expect(await mill.jobs.retry(await idOf(mill, 'ship'))).toMatchObject({ applied: 1 })
      await mill.drain(children)
      await expectSkipped(mill, id)
    },
  )

  test('skips it and a workflow that ran a step and rethrew, unless forced', async () => {
    await using mill = await newMill()
    const { id } = await mill.enqueue(order)
    const rethrowing = ordering(called, async (run, error) => {
      await refund(run)
      throw error
    })
    await mill.drain([rethrowing, children])

    await expectSkipped(mill, id)
    for (const dryRun of [true, false]) {
      const result = await mill.jobs.retry({ state: 'dead' }, { dryRun })
      expect(result).toMatchObject({ applied: 0, skipped: result.matched })
      expect(result.blocked).toContainEqual({ id, reason: 'hook-has-run', isCaught: true })
    }
    const { matched, applied } = await mill.jobs.retry({ state: 'dead' }, { force: true })
    expect(applied).toBe(matched)
  })

  test.each([true, false])(
    'skips the caller of a workflow that rethrew only after a refund: %s',
    { tags: ['slow'] },
    async (refunds) => {
      await using mill = await newMill()
      const checkout = defineJob('checkout', ONCE)
      const { id } = await mill.enqueue(checkout)
      const rethrowing = ordering(called, async (run, error) => {
        if (refunds) await refund(run)
        throw error
      }).handle(checkout, (_input, run) => run.call(order, undefined))
      await mill.drain([rethrowing, children])

      expect(await mill.jobs.retry({ kind: checkout })).toMatchObject({ applied: refunds ? 0 : 1 })
      expect(await mill.jobs.retry(id)).toMatchObject({ applied: refunds ? 1 : 0 })
    },
  )

  test('retries it before the workflow has received the failure, and nothing is refunded', async () => {
    await using mill = await newMill()
    const { id } = await mill.enqueue(order)
    const calling = ordering(called, () => fail())
    await mill.drain(calling)
    await mill.drain(children)

    // The workflow would still receive the failure of its own child.
    if (called === pack) await expectSkipped(mill, id)
    expect(await mill.jobs.retry({ state: 'dead' })).not.toHaveProperty('blocked')
    await mill.drain(
      calling
        .handle(ship, () => undefined)
        .handle(pack, (_input, run) => run.call(ship, undefined)),
    )
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  })

  test('retries it if callMany only counted the failure', async () => {
    await using mill = await newMill()
    const { id } = await mill.enqueue(order)
    const counting = children.handle(order, async (_input, run) => {
      await run.callMany(called, [undefined], { settled: true })
      await run.step('report', () => undefined)
    })
    await mill.drain(counting)

    expect(await mill.jobs.retry(SHIPMENTS)).toMatchObject({ applied: 1 })
    await mill.drain(counting)
    await mill.jobs.remove(id)
    expect(await mill.jobs.retry(SHIPMENTS)).toMatchObject({ applied: 1 })
  })
})

test(
  'a filter skips a cancelled child that lost a race with a timeout',
  { tags: ['slow'] },
  async () => {
    await using mill = await newMill()
    const { id } = await mill.enqueue(order)
    const racing = defineHandlers().handle(order, async (_input, run) => {
      await Promise.race([run.call(ship, undefined), run.sleep('deadline', '1m')])
      await refund(run)
    })
    await mill.drain(racing, { for: '1h' })
    expect(await mill.jobs.get(await idOf(mill, 'ship'))).toMatchObject({ state: 'cancelled' })
    await expectSkipped(mill, id)
  },
)

test(
  'a filter skips a child whose failure is caught during the retry',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill, sql } = t
    await using operator = await open(t.url, { schema: t.schema })
    const work = () => workOn(mill, (run) => run.call(child, 1).catch(() => 'refunded'))
    const worker = await work()
    const { id } = await mill.enqueue(flow)
    await untilSuspended(sql, id)
    await worker.stop()
    await mill.jobs.cancel(await childrenOf(sql, id))

    await sql.query('begin; select from finished for update')
    const retrying = operator.jobs.retry({ kind: child })
    const waiters = 'select from pg_locks where pg_backend_pid() = any (pg_blocking_pids(pid))'
    await until(async () => (await sql.query(waiters)).rowCount)
    await work()
    await until(
      async () => (await sql.query('select from finished where job_id = $1', [id])).rowCount,
    )
    await sql.query('commit')

    expect(await retrying).toMatchObject({
      applied: 0,
      blocked: [{ workflow: id, isCaught: true }],
    })
  },
)

const refundAndRethrow = (run: OrderRun, error: unknown) =>
  refund(run).then(() => Promise.reject(error))
const giveUp = () => Promise.reject(new GiveUp('refunded outside a step'))

describe.each<[string, (run: OrderRun) => Promise<unknown>]>([
  ['step', (run) => run.step('ship', () => fail())],
  ['call', (run) => run.call(ship, undefined)],
  ['wait', (run) => run.waitFor('packed', { timeout: '1m' })],
])('after a failed %s, a filter', { tags: ['slow'] }, (_type, attempt) => {
  test.each<[string, typeof refundAndRethrow, boolean]>([
    ['skips a workflow that refunded and rethrew', refundAndRethrow, true],
    ['skips a workflow that gave up without a step', giveUp, true],
    ['retries a workflow that only rethrew', (_run, error) => Promise.reject(error), false],
  ])('%s, and its callMany', async (_name, reaction, isSkipped) => {
    await using mill = await newMill()
    const checkout = defineJob('checkout', ONCE)
    await mill.enqueue(checkout)
    const handlers = children
      .handle(order, async (_input, run) => {
        await attempt(run).catch((error: unknown) => reaction(run, error))
      })
      .handle(checkout, (_input, run) =>
        run.callMany(order, [undefined], { settled: true }).then(giveUp),
      )
    await mill.drain(handlers, { for: '2m' })

    const { matched, applied, blocked = [] } = await mill.jobs.retry({ state: 'dead' })
    expect(applied).toBe(isSkipped ? 0 : matched)
    expect(blocked.filter(({ isCaught }) => isCaught)).toHaveLength(matched - applied)
    expect((await mill.jobs.retry(await idOf(mill, 'order'))).applied).toBe(isSkipped ? 1 : 0)
  })
})
