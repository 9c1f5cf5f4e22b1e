import { defineJob } from 'millrace'
import type { QueueLimits } from 'millrace'
import { metrics } from 'millrace/metrics'
import { expect, test } from 'vitest'
import { gate } from '../support/gate.ts'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const mail = defineJob('mail', { queue: 'mail' })
const digest = defineJob('digest', { queue: 'mail' })
const other = defineJob('other')

const RATE = { rate: { limit: 600, per: '1m', burst: 10 } } as const
const EVEN_RATE = { rate: { limit: 10, per: '1s', burst: 1 } } as const

type Caps = Readonly<Record<string, number | null>>

interface Report {
  readonly concurrency?: number
  readonly queues?: Caps
  readonly kinds?: Caps
}

/** The report of a live worker. It takes no jobs, so the test decides what runs. */
async function report({ sql, clock }: ManualSetup, worker: string, given: Report): Promise<void> {
  const { concurrency = 10, queues = { mail: null }, kinds = { mail: null, digest: null } } = given
  await sql.query(
    `insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds) values ($1, $2, $2, $3, 0, $4, $5)`,
    [worker, new Date(clock.now()), concurrency, JSON.stringify(queues), JSON.stringify(kinds)],
  )
}

/** Starts one job of each of these kinds in the worker `w`. */
async function run(t: ManualSetup, kinds: readonly (typeof mail | typeof digest | typeof other)[]) {
  for (const kind of kinds) {
    t.clock.leap(200)
    await t.mill.enqueue(kind)
    expect(await t.mill.claim({ kinds: [kind], limit: 1, lease: '1h' })).toHaveLength(1)
  }
  await t.sql.query(`update leases set worker = 'w'`)
}

async function isWaiting({ mill }: ManualSetup): Promise<boolean | undefined> {
  return (await mill.queues.list()).find(({ queue }) => queue === 'mail')?.limits?.isWaiting
}

test.each<readonly [string, Report, boolean]>([
  ['has room', { queues: { mail: 3 }, kinds: { mail: 3 } }, true],
  ['is at its cap for the queue', { queues: { mail: 2 } }, false],
  ['is at its cap for a pattern', { queues: { 'ma*': 2 } }, false],
  ['is at its cap for the kind', { kinds: { mail: 2, digest: null } }, false],
  ['does not handle the kind', { kinds: { digest: null } }, false],
])('below its limit, a queue whose worker %s', async (_, given, expected) => {
  await using t = await manualSetup()
  await t.mill.queues.limit('mail', RATE)
  await run(t, [mail, mail])
  await t.mill.enqueue(mail)
  await report(t, 'w', given)
  expect(await isWaiting(t)).toBe(expected)
  await report(t, 'idle', {})
  expect(await isWaiting(t)).toBe(true)
})

test.each([undefined, 'acme'])(
  'of several kinds, the cap of the one that is next decides (group: %s)',
  async (group) => {
    await using t = await manualSetup()
    await t.mill.queues.limit('mail', RATE)
    await run(t, [mail, digest])
    await report(t, 'w', { kinds: { mail: 1, digest: null } })
    const first = await t.mill.enqueue(mail, undefined, { group })
    await t.mill.enqueue(digest, undefined, { group })
    expect(await isWaiting(t)).toBe(false)
    await t.mill.jobs.cancel(first.id)
    await t.sql.query(`delete from leases where kind = 'digest'`)
    expect(await isWaiting(t)).toBe(true)
  },
)

test('a reached cap also counts while other queues fill the worker for a moment', async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('mail', RATE)
  await run(t, [other, mail, mail])
  await t.mill.enqueue(mail)
  await report(t, 'w', { concurrency: 3, queues: { mail: 2, default: null } })
  expect(await isWaiting(t)).toBe(false)
  await t.sql.query(`update workers set queues = '{"mail": 3, "default": null}'`)
  expect(await isWaiting(t)).toBe(true)
})

test('workers that keep dying are not full only for a moment', async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('mail', RATE)
  await run(t, [other, mail, mail])
  await t.mill.enqueue(mail)
  await report(t, 'w', { concurrency: 3, queues: { mail: null, default: null } })
  expect(await isWaiting(t)).toBe(true)
  await t.sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed, lost) values ($1, 'mail', 'mail', 0, 0, 3, 3)`,
    [new Date(t.clock.now())],
  )
  expect(await isWaiting(t)).toBe(false)
})

test.each<Report>([{ queues: { mail: 2 } }, { kinds: { mail: 2 } }])(
  'a queue that uses up its rate stays limited while %j is reached for a moment',
  async (given) => {
    await using t = await manualSetup()
    await t.mill.queues.limit('mail', EVEN_RATE)
    await run(t, [mail, mail])
    await t.sql.query('update limit_usage set tokens = 0')
    await t.mill.enqueue(mail)
    t.clock.leap(200)
    await report(t, 'w', given)
    expect(await isWaiting(t)).toBe(true)
    // Both slots were in use for five minutes.
    await t.sql.query(`update leases set started_at = started_at - interval '5 minutes'`)
    expect(await isWaiting(t)).toBe(false)
    await t.sql.query(`update leases set started_at = started_at + interval '5 minutes'`)
    t.clock.leap(5_000)
    expect(await isWaiting(t)).toBe(false)
  },
)

test.each<readonly [QueueLimits, boolean]>([
  [RATE, false],
  [{ concurrency: 100 }, false],
  [{ concurrency: 4 }, true],
])('with %j, a batch handler at its concurrency waits for limits: %s', async (limits, expected) => {
  await using t = await manualSetup()
  await t.mill.queues.limit('mail', limits)
  for (let job = 0; job < 12; job += 1) await t.mill.enqueue(mail)
  using held = gate()
  await t.mill
    .worker()
    .handleMany(mail, () => held.enter('batch'), { size: 4, concurrency: 1 })
    .start()
  await until(() => held.now === 1)
  t.clock.advance(5_000)
  expect(await isWaiting(t)).toBe(expected)
})

test("a wait behind a worker's cap is reported, and does not silence the alert", async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('mail', RATE)
  await run(t, [mail, mail])
  await t.mill.enqueue(mail)
  t.clock.leap(30_000)
  await report(t, 'w', { queues: { mail: 2 } })
  expect(await metrics(t.mill).text()).toContain('millrace_queue_limited{queue="mail"} 0')
  const findings = await t.mill.health.attention({ targets: { mail: '5s' } })
  expect(findings).toMatchObject([{ subject: 'mail' }])
  expect(JSON.stringify(findings)).not.toMatch(/its limits|would not help/)
})
