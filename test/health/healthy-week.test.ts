// @module-tag slow
import { expect, test } from 'vitest'
import {
  defineHandlers,
  defineJob,
  defineOutbox,
  defineStream,
  GiveUp,
  RateLimited,
  RetryIn,
  typed,
} from 'millrace'
import type { HookInput } from 'millrace'
import { metrics } from 'millrace/metrics'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { expectAlerts } from './alerts.ts'
import { reportWorker } from './incidents.ts'
import { openScene } from './scene.ts'

// A shop on two real workers and a manual clock. SHOP_HOURS=168 runs the whole week. The first hours have each event once.
const HOURS = Number(process.env['SHOP_HOURS'] ?? 5)
const MINUTE = 60_000
const HOUR = 60 * MINUTE
const SLOTS = 8

const undo = defineJob('undo', { input: typed<HookInput>() })
const order = defineJob('order', { input: typed<number>(), whenDead: undo })
const signUp = defineJob('sign-up', { signals: { confirmed: typed<true>() } })
const mail = defineJob('mail', {
  input: typed<boolean>(),
  retry: { backoff: { type: 'fixed', base: '1m' } },
})
const listing = defineJob('listing', {
  queue: 'listings',
  limits: { rate: { limit: 1, per: '1s', burst: 1 } },
})
const sync = defineJob('sync', { queue: 'sync', group: () => 'acme', limits: { concurrency: 1 } })
const resize = defineJob('resize')
const report = defineJob('report')

const numbers = (length: number): number[] => Array.from({ length }, (_each, n) => n)
const noInputs = (length: number): undefined[] => numbers(length).map(() => undefined)

let syncs = 0
let resizing = Promise.resolve()
const handlers = defineHandlers()
  .handle(order, async (n, run) => {
    const isPaid = await run.step('charge', () => {
      if (n % 25 === 1) throw new GiveUp('the card has expired')
      return n % 25 !== 2
    })
    if (!isPaid) throw new GiveUp('the card was declined')
  })
  .handle(undo, () => undefined)
  .handle(signUp, (_input, run) => run.waitFor('confirmed', { timeout: '3d' }).catch(() => false))
  .handle(mail, (failsOnce, run) => {
    if (failsOnce && run.number === 1) throw new Error('timeout')
  })
  .handle(listing, () => undefined)
  .handle(sync, () => {
    syncs += 1
    if (syncs % 2 === 0) throw new RateLimited('30m')
  })
  .handle(resize, () => resizing)
  .handle(report, () => undefined)

/** Moves the clock, and waits until the workers have done and counted all that they may do. */
async function pass({ clock, sql }: ManualSetup, ms: number): Promise<void> {
  clock.leap(ms)
  await until(
    async () => {
      const {
        rows: [state],
      } = await sql.query(
        `select exists (select from leases) as is_busy,
        exists (select from ready where queue = 'default' and due_at <= $1)
        or exists (select from signals where is_new)
        or exists (select from schedules where next_fire_at <= $1)
        or (select count(*) from workers where seen_at > $1 - interval '70 seconds') < 2
        or not exists (select from queue_limits where held_until > $1)
        or not exists (select from limit_usage where queue = 'listings' and counted_at > $1 - interval '30 seconds') as has_work`,
        [new Date(clock.now())],
      )
      clock.advance(state.is_busy ? 5 : 100)
      return !state.is_busy && !state.has_work
    },
    { every: 20 },
  )
}

async function trade(t: ManualSetup, orders: number): Promise<void> {
  const { mill } = t
  await mill.enqueueMany(order, numbers(orders))
  await mill.enqueueMany(
    mail,
    numbers(10).map((n) => n === 0),
  )
  const people = await mill.enqueueMany(signUp, noInputs(6))
  await pass(t, 0)
  for (const { id } of people.slice(0, -1)) await mill.jobs.signal(signUp, id, 'confirmed', true)
  await pass(t, 0)
  await pass(t, 11_000)
  // Counts are written in the background.
  await until(async () =>
    (await mill.jobs.totals()).some(
      (each) => each.kind === 'order' && each.enqueued === each.completed + each.dead,
    ),
  )
}

async function whileSlotsAreBusy(t: ManualSetup, check: () => Promise<void>): Promise<void> {
  let finish: (() => void) | undefined
  resizing = new Promise((resolve) => (finish = resolve))
  await t.mill.enqueueMany(resize, noInputs(2 * SLOTS))
  await until(async () => {
    t.clock.advance(50)
    return (await t.mill.jobs.count({ kind: resize, state: 'running' })).value === 2 * SLOTS
  })
  t.clock.advance(2_000)
  await check().finally(finish)
  await pass(t, 0)
}

test(
  `a healthy shop has no finding and no alert in ${HOURS} hours`,
  { timeout: 120_000 + HOURS * 10_000 },
  async () => {
    await using t = await manualSetup()
    const { mill, clock } = t
    const start = clock.now()
    const scrapes: string[] = []
    async function check(): Promise<void> {
      expect(await mill.health.attention(), `hour ${(clock.now() - start) / HOUR}`).toEqual([])
      scrapes.push(await metrics(mill).text())
    }
    await mill.schedule('report', { every: '3h', kind: report, overlap: 'allow' })
    await mill.enqueueMany(listing, noInputs(500 + 30 * HOURS))
    await mill.enqueueMany(sync, noInputs(10 + 2 * HOURS))
    await Promise.all(
      numbers(2).map(() => mill.worker({ concurrency: SLOTS, ahead: 0 }).use(handlers).start()),
    )

    for (const hour of numbers(HOURS)) {
      await pass(t, Math.max(0, start + hour * HOUR - clock.now()))
      await check()
      if (hour % 24 === 3) {
        // The mail server is down for a moment. That is an error, but ends before its alert would fire.
        await mill.enqueueMany(
          mail,
          numbers(60).map(() => true),
        )
        await pass(t, 0)
        await pass(t, 11_000)
        await until(async () => (await mill.health.attention())[0]?.rule === 'runs-fail')
        await pass(t, 2 * MINUTE)
        await pass(t, 11_000)
        await pass(t, 2 * MINUTE)
        await check()
        await pass(t, 5 * MINUTE)
      }
      await trade(t, hour % 24 === 1 ? 650 : 13)
      await check()
      if (hour % 24 === 2) await whileSlotsAreBusy(t, check)
    }

    expect((await mill.jobs.count({ kind: undo, state: 'completed' })).value).toBeGreaterThan(50)
    expectAlerts(scrapes, [], '.*')
  },
)

test('intended waits have no finding and no alert in a week', async () => {
  await using t = await openScene()
  const { mill } = t
  const key = { key: () => 'acme' }
  const trial = defineJob('trial', {
    queue: 'trials',
    group: key.key,
    limits: { perGroup: { concurrency: 1, counts: 'jobs' } },
  })
  const review = defineJob('review', {
    signals: { approved: typed<true>(), other: typed<true>() },
    dedup: { ...key, scope: 'live', rerun: true },
  })
  const poller = defineJob('poller')
  const rare = defineJob('rare', { queue: 'rare', limits: { rate: { limit: 1, per: '1d' } } })
  const lone = defineJob('lone', {
    retry: { failures: 100, backoff: { type: 'fixed', base: '8h' } },
  })
  const index = defineJob('index', { dedup: { ...key, debounce: '1d' } })
  const hooks = defineOutbox('hooks', { message: typed<number>(), ...key, onDead: 'continue' })
  const tried = new Set<number>()
  const waits = defineHandlers()
    .handle(trial, (_input, run) => run.sleep('trial', '30d'))
    .handle(review, (_input, run) => run.waitFor('approved'))
    .handle(poller, (_input, run) => run.pause({ for: '8h' }))
    .handle(rare, () => undefined)
    .handle(lone, () => Promise.reject(new Error('status 500')))
    .handle(index, () => undefined)
    .deliver(hooks, (n) => {
      if (tried.has(n)) return
      tried.add(n)
      throw new RetryIn('2d')
    })
  for (const kind of [trial, rare]) {
    await reportWorker(t.sql, kind)
    await mill.enqueueMany(kind, noInputs(20))
  }
  for (const n of numbers(9)) await mill.send(hooks, n)
  await mill.enqueue(lone)
  const { id } = await mill.enqueue(review)
  await mill.schedule('poller', { every: '6h', kind: poller, overlap: 'skip' })
  await mill.schedule('paused', { every: '1h', kind: report, overlap: 'allow' })
  await mill.schedules.pause('paused')
  await mill.publish(defineStream('unread', { data: typed<number>() }), 1)
  await mill.tryLock('held', { ttl: '20d' })
  await mill.drain(waits)
  await mill.enqueue(review)
  await mill.signal(review, id, 'other', true)

  const scrapes: string[] = []
  for (const halfDay of numbers(14)) {
    await mill.enqueue(index)
    await mill.drain(waits, { for: '12h' })
    expect(await mill.health.attention(), `day ${halfDay / 2}`).toEqual([])
    scrapes.push(await metrics(mill).text())
  }
  expectAlerts(scrapes, [], '.*')
})
