import { expect, test, vi } from 'vitest'
import * as millrace from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { loadCode } from './crashes/load.ts'

const { defineHandlers, defineJob, typed } = millrace
const CARRY_PAGE = 'docs/guide/pause-and-carry.md'
const LOCK_RECIPE = ['docs/guide/locks-and-fencing.md', 'function nightlyReport'] as const

type NightlyReport = (day: string, signal: AbortSignal) => Promise<void>

test.each(['fails', 'succeeds'])(
  'the nightly report is written once if the previous run holds the lock and then %s',
  async (end) => {
    await using t = await setup()
    using previous = gate()
    const reports: string[] = []
    const nightlyReport = loadCode(LOCK_RECIPE, {
      mill: t.mill,
      hasReport: (day: string) => reports.includes(day),
      async writeReport(day: string) {
        await previous.enter(day)
        if (end === 'fails' && previous.names.length === 1) throw new Error('503')
        reports.push(day)
      },
    }).get<NightlyReport>('nightlyReport')
    const { signal } = new AbortController()
    const first = nightlyReport('Monday', signal).catch(() => undefined)
    await until(() => previous.now === 1)
    const second = nightlyReport('Monday', signal)
    previous.open()
    await Promise.all([first, second])
    expect(reports).toEqual(['Monday'])
  },
)

test('the job that notifies all rows sends nothing if it is cancelled', async () => {
  await using t = await setup()
  let signal: AbortSignal | undefined
  const code = loadCode([CARRY_PAGE, '.handle(notifyAll'], {
    async *rowsAfter() {
      yield { id: 1 }
      await t.mill.jobs.cancel(id)
      await until(() => signal?.aborted === true)
      yield { id: 2 }
    },
  })
  const { id } = await t.mill.enqueue(code.get('notifyAll'), undefined)
  const readSignal: millrace.Middleware = ({ run }, next) => {
    signal = run.signal
    return next()
  }
  await t.mill
    .worker({ middleware: [readSignal] })
    .use(code.get<millrace.Handlers>('notifying'))
    .start()
  expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'cancelled' })
  expect(await t.mill.jobs.count({ kind: 'notify' })).toMatchObject({ value: 0 })
})

test('polling outlasts a dozen failed polls within an hour', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  let polls = 0
  function status() {
    if (++polls % 2 === 0) throw new Error('503')
    return { url: polls > 24 ? '/a.csv' : null }
  }
  const code = loadCode([CARRY_PAGE, '.handle(awaitExport'], { exporter: { status } })
  const { id } = await mill.enqueue(code.get('awaitExport'), { exportId: 'a' })
  await mill.drain(code.handlers(), { for: '1h' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: 12 })
})

test(
  'the manual claim does not send a job whose lease expired during the previous one',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const log = vi.fn<() => void>()
    const mill = {
      enqueue: (kind: millrace.JobKind, input: unknown) =>
        Promise.all([1, 2].map(() => t.mill.enqueue(kind, input))),
      async claim(options: Parameters<millrace.Mill['claim']>[0]) {
        const jobs = await t.mill.claim(options)
        log.mockImplementationOnce(() => t.clock.advance(180_000))
        expect(jobs).toHaveLength(2)
        return jobs
      },
      async [Symbol.asyncDispose]() {},
    }
    await loadCode(['docs/reference/workers.md', 'mill.claim('], {
      open: () => mill,
      console: { log },
    }).execute()
    expect(log).toHaveBeenCalledOnce()
  },
)

test('a job with a live key enqueues its successor with run.enqueue', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const sync = defineJob('sync', { input: typed<number>(), dedup: { key: 'a', scope: 'live' } })
  const pages: number[] = []
  await mill.enqueue(sync, 1)
  await mill.drain(
    defineHandlers().handle(sync, async (page, run) => {
      if (page < 3) await run.enqueue(sync, page + 1)
      await run.transaction(async () => void pages.push(page))
    }),
  )
  expect(pages).toEqual([1, 2, 3])
})

test.each([
  { failures: 1, resumes: true },
  { failures: 20, resumes: false },
])(
  'a skipping schedule with $failures failures resumes right after an outage: $resumes',
  async ({ failures, resumes }) => {
    await using mill = await testMill({ database: await poolOfFile(), logger: false })
    const sweep = defineJob('sweep', {
      retry: { failures, backoff: { type: 'fixed', base: '3h' } },
    })
    const handler = vi.fn<() => Promise<void>>().mockRejectedValueOnce(new Error('503'))
    await mill.schedule('sweep', { every: '10m', kind: sweep, overlap: 'skip' })
    await mill.drain(defineHandlers().handle(sweep, handler), { for: '30m' })
    expect(handler.mock.calls.length > 1).toBe(resumes)
  },
)

test.each(['hasReport', 'writeReport'])(
  'the nightly report releases its lock when the run aborts while %s hangs',
  async (request) => {
    await using t = await setup()
    const run = new AbortController()
    const nightlyReport = loadCode(LOCK_RECIPE, {
      mill: t.mill,
      hasReport: () => false,
      [request](_day: string, { signal }: { signal: AbortSignal }) {
        run.abort(new Error('timed out'))
        signal.throwIfAborted()
      },
    }).get<NightlyReport>('nightlyReport')
    await expect(nightlyReport('Monday', run.signal)).rejects.toThrow('timed out')
    expect(await t.mill.tryLock('nightly report', { ttl: '30s' })).not.toBeNull()
  },
)

test('calls during a slow recount start no second run of its shop', async () => {
  await using t = await setup()
  const recount = loadCode(['docs/guide/dedup-and-merging.md', 'const recount =']).get('recount')
  const claimed: number[] = []
  for (const product of ['a', 'b', 'c']) {
    await t.mill.enqueue(recount, { shop: 'acme', products: [product] })
    claimed.push((await t.mill.claim({ kinds: [recount] })).length)
  }
  expect(claimed).toEqual([1, 0, 0])
})

test('an order that is paid while its expiry runs does not expire', async () => {
  await using t = await setup()
  await t.sql.query('create table public.orders as select 7 as id, false as paid, false as expired')
  const code = loadCode(['docs/guide/transactions.md', '.handle(expire'])
  const pay: millrace.Middleware = async ({ run }, next) => {
    await t.sql.query('update public.orders set paid = true')
    await t.mill.jobs.cancel(run.id)
    return next()
  }
  const worker = t.mill.worker({ middleware: [pay] })
  for (const handlers of code.handlers()) worker.use(handlers)
  await worker.start()
  await t.mill.jobs.wait((await t.mill.enqueue(code.get('expire'), { order: 7 })).id)
  const { rows } = await t.sql.query('select paid, expired from public.orders')
  expect(rows).toEqual([{ paid: true, expired: false }])
})

test('after the move to a new kind, signals and cancels reach both kinds, and a schedule follows', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const code = loadCode(['docs/guide/changing-workflows.md', 'function markPaid'], { mill })
  const call = (name: string, value: string) => code.get<(value: string) => unknown>(name)(value)
  for (const kind of [code.get('orderV1'), code.get('orderV2')]) {
    const { id } = await mill.enqueue(kind, undefined, { dedup: { key: 'A', scope: 'pending' } })
    expect(await call('markPaid', id)).toMatchObject({ applied: 1 })
    await call('cancelOrder', 'A')
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
    expect(await mill.schedule('daily', { every: '1d', kind })).toMatchObject({ kind: kind.name })
  }
})

test('a reminder that is moved earlier has the earlier expiry', async () => {
  await using t = await setup()
  const remind = loadCode(['docs/guide/dedup-and-merging.md', "defineJob('remind'"]).get('remind')
  const plan = (expires: Date) =>
    t.mill.enqueue(remind, { meeting: 'a' }, { at: new Date(+expires - 60_000), expires })
  const { id } = await plan(new Date('2100-01-08'))
  const expiresAt = new Date('2100-01-01')
  await plan(expiresAt)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', expiresAt })
})
