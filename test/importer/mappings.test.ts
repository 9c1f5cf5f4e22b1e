import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { declarationOf } from '../../src/jobs/define/declaration.ts'
import { definitionOf } from '../../src/jobs/define/definition.ts'
import { findKinds } from '../../src/importer/kinds.ts'
import * as bullmq from '../../src/importer/bullmq/mapping.ts'
import { parseCrontab } from '../../src/importer/graphile-worker/crontab.ts'
import * as graphile from '../../src/importer/graphile-worker/mapping.ts'
import { planSchedule } from '../../src/importer/move-schedules.ts'
import { columnsOf } from '../../src/importer/pg-boss/columns.ts'
import * as pgBoss from '../../src/importer/pg-boss/mapping.ts'
import { planJob } from '../../src/importer/plan.ts'
import type { Rules } from '../../src/importer/plan.ts'

const now = Date.parse('2030-01-01T06:00:30Z')
const rules: Rules = {
  now,
  kinds: undefined,
  renamed: new Map(),
  priorities: new Map(),
  only: [],
  ignored: [],
  fromSchema: 'old',
  isLargestFirst: true,
  maxPayload: 100,
}

function planBossJob(columns: object, more?: Partial<Rules>, renewsRetention = false) {
  const row = {
    id: '1',
    name: 'mail',
    state: 'created',
    retry_limit: 2,
    retry_count: 0,
    expire_seconds: 900,
    group_id: null,
    created_on: '2030-01-01',
    start_after: '2030-01-01',
    keep_until: '2030-01-15',
    ...columns,
  }
  const context = {
    payload: '{}',
    queue: { name: 'mail' },
    isDeadLetter: false,
    sharesKey: false,
    renewsRetention,
    now,
  }
  return planJob(pgBoss.jobOf(columnsOf(JSON.stringify(row)), context), { ...rules, ...more })
}

test.each<readonly [object, object]>([
  [
    {},
    {
      priority: 5,
      expiresAt: null,
      policy: { failures: 3, timeoutMs: null, backoff: { baseMs: 1 } },
    },
  ],
  [{ priority: 5 }, { priority: 0 }],
  [{ priority: -3 }, { priority: 8 }],
  [{ state: 'retry', retry_count: 1 }, { policy: { failures: 1 } }],
  [{ retry_limit: 2 ** 31 - 1 }, { policy: { failures: 1_000_000 } }],
  [
    { retry_delay: 7_200 },
    { policy: { backoff: { type: 'fixed', baseMs: 7_200_000, jitter: 0 } } },
  ],
  [
    { retry_delay: 5, retry_backoff: true, state: 'retry' },
    { policy: { backoff: { baseMs: 20_000, jitter: 0.5 } } },
  ],
  [
    { retry_delay: 5, retry_backoff: true, retry_delay_max: 6 },
    { policy: { backoff: { baseMs: 6_000, capMs: 6_000 } } },
  ],
  [
    { expire_seconds: 60, heartbeat_seconds: 10 },
    { leaseMs: 10_000, policy: { timeoutMs: 60_000 } },
  ],
  [{ deletion_seconds: 0 }, { policy: { keep: { completed: null } } }],
  [{ keep_until: '2030-01-02' }, { expiresAt: Date.parse('2030-01-02') }],
  [{ keep_until: 'infinity' }, { expiresAt: null }],
])('a job of pg-boss with %j gets %j', async (columns, stamp) => {
  expect(await planBossJob(columns)).toMatchObject({ job: { stamp } })
})

test.each<readonly [object, object]>([
  [{ policy: 'standard', singleton_key: 'k' }, { job: { keyed: null } }],
  [{ policy: 'exclusive' }, { job: { keyed: { key: 'mail' } } }],
  [{ policy: 'short', singleton_key: 'k'.repeat(1_001) }, { type: 'stay' }],
  [{ keep_until: '2030-01-01' }, { type: 'stay' }],
  [{ blocking: true }, { type: 'stay' }],
  [{ name: '__pgboss__send-it' }, { type: 'stay' }],
])('keys and states of pg-boss decide how a job moves: %#', async (columns, plan) => {
  expect(await planBossJob(columns)).toMatchObject(plan)
})

test('a schedule of pg-boss has its own options before those of its queue', () => {
  const row =
    '{"name":"mail","key":"a","cron":"*/5 * * * * *","options":{"retryLimit":7,"missed":"once"}}'
  expect(
    pgBoss.scheduleOf(columnsOf(row), { name: 'mail', retrylimit: 1, expireseconds: 60 }),
  ).toMatchObject({
    name: 'mail/a',
    catchUp: 'last',
    options: { retry: { failures: 8 }, timeout: 60_000 },
    obstacle: expect.stringContaining('once a minute'),
  })
})

test.each<readonly [object, object]>([
  [{ attempts: 0 }, { overlap: 'skip', options: { retry: { failures: 1 } } }],
  [{ repeat: { limit: 12, count: 10 } }, { maxJobs: 3, endAt: undefined }],
  [{ repeat: { endDate: '2031-01-01' } }, { maxJobs: undefined, endAt: new Date('2031-01-01') }],
  [{ repeat: { endDate: now - 1 } }, { endAt: new Date(now) }],
  [{ backoff: 500 }, { options: { retry: { backoff: { type: 'fixed', base: 500 } } } }],
  [
    { backoff: { type: 'exponential', delay: 9, jitter: 0.2 } },
    { options: { retry: { backoff: { base: 9, factor: 2, jitter: 0.2 } } } },
  ],
  [
    { removeOnComplete: true, removeOnFail: { age: 5 } },
    { options: { keep: { completed: 0, dead: 5_000 } } },
  ],
  [
    { backoff: { type: 'mine' }, lifo: true, removeOnFail: 9 },
    {
      notes: expect.arrayContaining(
        ['overlap', 'custom', 'lifo', 'count'].map((word) => expect.stringContaining(word)),
      ),
    },
  ],
])('the options %j of BullMQ are mapped or named', (opts, expected) => {
  const row = {
    queue: 'q',
    id: 'a',
    name: null,
    pattern: null,
    every: 1_000,
    tz: null,
    next_run: now,
    is_waiting: true,
    payload: '{}',
    opts: JSON.stringify(opts),
  }
  expect(bullmq.scheduleOf(row, undefined, undefined)).toMatchObject(expected)
})

const today = (time: string): number => Date.parse(`2030-01-01T${time}Z`)

test.each([
  ['1h', '05:00', 'move'],
  ['1h', '06:59', 'move'],
  ['1h', '07:00', 'stay'],
  ['1h', '09:00', 'stay'],
  ['1s', '05:00', 'move'],
  [new Date(today('07:00')), '06:59:59', 'move'],
  [new Date(today('07:00')), '07:00', 'stay'],
  [new Date(today('06:00')), '05:00', 'stay'],
] as const)(
  'at 06:00:30 with expires %s, a job that is due at %s will %s',
  async (expires, due, type) => {
    const columns = { start_after: new Date(today(due)), keep_until: 'infinity' }
    const mail = defineJob('mail', { expires: () => expires })
    expect(await planBossJob(columns, { kinds: findKinds('m', { mail }) })).toMatchObject({ type })
  },
)

test('a retry that is due after its retention in pg-boss stays', async () => {
  const plan = await planBossJob({
    state: 'retry',
    start_after: '2030-01-03',
    keep_until: '2030-01-02',
  })
  expect(plan).toEqual({ type: 'stay', why: expect.stringContaining('its retention ends') })
})

test.each<readonly [string, string, object]>([
  ['0 * * * * a', '06:00', { next: today('07:00'), owesJob: false }],
  ['*/5 * * * * a', '06:00', { registration: { skips_overlap: false } }],
  ['0 * * * * a', '05:00', { next: today('07:00'), owesJob: true }],
  ['30 * * * * a', '01:30', { next: today('06:30'), owesJob: false }],
  [
    '0 * * * * a ?fill=3h',
    '01:00',
    { next: today('04:00'), owesJob: false, registration: { catch_up: 3 } },
  ],
  ['0 * */2 * 2 a ?fill=3h', '01:00', { registration: { cron: '0 * 1-31/2 * 2', catch_up: 3 } }],
  ['0 25 * * * a ?fill=3h', '01:00', { type: 'stay' }],
])(
  'at 06:00:30 "%s", last served at %s, repeats no time and loses none',
  async (line, last, plan) => {
    const plans = parseCrontab(line).map((item) =>
      planSchedule(
        { ...graphile.scheduleOf(item, today(last), now), remove: () => Promise.resolve([]) },
        rules,
      ),
    )
    expect(await Promise.all(plans)).toMatchObject([plan])
  },
)

test('a priority that is out of range stays until it is chosen or ignored', async () => {
  const columns = { priority: 10 }
  expect(await planBossJob(columns)).toMatchObject({
    why: expect.stringContaining('--priority 10=0'),
  })
  expect(await planBossJob(columns, { priorities: new Map([[10, 1]]) })).toMatchObject({
    job: { stamp: { priority: 1 } },
  })
  expect(await planBossJob(columns, { ignored: ['priority'] })).toMatchObject({
    job: { stamp: { priority: 0 } },
  })
})

test('without a module, {} becomes no input if the published kind takes none', async () => {
  const published = new Map([['mail', declarationOf(definitionOf(defineJob('mail')))]])
  expect(await planBossJob({}, { published })).toMatchObject({ job: { payload: 'null' } })
})

const LOSES_RETRIES = { type: 'stay', why: expect.stringContaining('--ignore retention') }
const EXPIRES = { job: { stamp: { expiresAt: today('07:00') } } }

test.each<readonly [object, boolean, object]>([
  [{ retry_delay: 2_400 }, true, LOSES_RETRIES],
  [
    { retry_limit: 9, retry_delay: 60, retry_backoff: true, expire_seconds: 1 },
    true,
    LOSES_RETRIES,
  ],
  [{ expire_seconds: 1_800 }, true, LOSES_RETRIES],
  [{ retry_delay: 60 }, true, { ...EXPIRES, notes: [expect.stringContaining('retention')] }],
  [{ retry_delay: 2_400, state: 'retry', retry_count: 1 }, true, EXPIRES],
  [{ retry_delay: 2_400, keep_until: '2030-01-16' }, true, { job: { stamp: { expiresAt: null } } }],
  [{ retry_delay: 2_400 }, false, EXPIRES],
])(
  'a short retention costs no retry that pg-boss would make: %j, renewed: %s',
  async (own, renews, plan) => {
    const columns = { start_after: '2030-01-01T06:00Z', keep_until: '2030-01-01T07:00Z', ...own }
    expect(await planBossJob(columns, {}, renews)).toMatchObject(plan)
  },
)

test.each<readonly [object, object]>([
  [{ options: { retentionSeconds: 3_600, retryDelay: 2_400 } }, LOSES_RETRIES],
  [{ options: { retentionSeconds: 3_600 } }, { registration: { expires_after_ms: 3_600_000 } }],
  [{ options: { startAfter: 30 } }, { why: expect.stringContaining('startAfter') }],
  [{ options: { policy: 'exclusive' } }, { registration: { skips_overlap: true } }],
  [{ cron: '*/5 * * * *' }, { registration: { skips_overlap: false } }],
  [
    { cron: '*/5 * * * *', options: { policy: 'exclusive' } },
    { registration: { skips_overlap: true } },
  ],
  [{ cron: '*/5 * * * * *', options: { precision: 'second' } }, { next: now + 5_000 }],
  [{ cron: '0 12 * * ? *' }, { registration: { cron: '0 12 * * * *' }, next: today('06:12') }],
  [{ cron: '0 9 ? * 1' }, { registration: { cron: '0 9 * * 1' } }],
  [{ timezone: 'EST' }, { registration: { timezone: 'America/Panama' } }],
  [{ cron: '0 9 */2 * 1' }, { registration: { cron: '0 9 1-31/2 * 1', skips_overlap: false } }],
  [
    { timezone: 'BST' },
    { registration: { timezone: 'Asia/Dhaka' }, notes: [expect.stringContaining('BST')] },
  ],
])('a schedule of pg-boss keeps its meaning, or stays: %j', async (own, plan) => {
  const columns = JSON.stringify({ name: 'mail', cron: '0 9 * * *', ...own })
  const old = pgBoss.scheduleOf(columnsOf(columns), { name: 'mail' }, true)
  const rest = { payload: '{}', resumes: { after: now }, remove: () => Promise.resolve([]) }
  expect(await planSchedule({ ...old, ...rest }, rules)).toMatchObject(plan)
})

test("the old retention does not shorten the key of a kind with scope 'record'", async () => {
  const dedup = { key: 'k', scope: 'record' } as const
  const mail = defineJob('mail', { dedup, keep: { completed: 'forever' } })
  const plan = await planBossJob({ deletion_seconds: 60 }, { kinds: findKinds('m', { mail }) })
  const keep = { completed: null, cancelled: null, dead: null }
  expect(plan).toMatchObject({ job: { stamp: { policy: { keep } } } })
})
