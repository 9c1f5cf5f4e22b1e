import type { Client } from 'pg'
import {
  defineHandlers,
  defineJob,
  defineOutbox,
  defineStream,
  GiveUp,
  RateLimited,
  typed,
} from 'millrace'
import type { Handlers, JobKind, Schema } from 'millrace'
import type { TestMill } from 'millrace/testing'
import type { Rule } from '../../src/core/finding-rules.ts'
import { until } from '../support/until.ts'

export interface Scene {
  readonly mill: TestMill
  readonly sql: Client
}

export interface Incident {
  /** How many minutes `cause` moves the clock. */
  readonly minutes: number
  readonly cause: (scene: Scene) => Promise<unknown>
  /** What is left to do after the commands of the finding have run. */
  readonly cure?: (scene: Scene) => Promise<unknown>
  /** In the output of the first command that the finding suggests. */
  readonly shows: string
  readonly alert: string
  /** The page of the dashboard that it links to. */
  readonly page: string
}

type Task = {
  name: 'send it'
  input: undefined
  parsed: undefined
  carry: undefined
  result: unknown
}
type Order = {
  name: 'order'
  input: number
  parsed: number
  carry: undefined
  result: unknown
  signals?: { paid: Schema<true, true> }
}

// The names need quotes, and one looks like an option.
const QUEUE = "-ada's mail"
const SCHEDULE = '-every night'
export const task: JobKind<Task> = defineJob('send it', {
  queue: QUEUE,
  retry: { backoff: { type: 'fixed', base: '2h' } },
})
export const order: JobKind<Order> = defineJob('order', {
  input: typed<number>(),
  signals: { paid: typed<true>() },
})
const hooks = defineOutbox('hooks', { message: typed<number>(), onDead: 'halt' })
const orders = defineStream('orders', { data: typed<number>() })

export const works: Handlers<'send it' | 'order'> = defineHandlers()
  .handle(task, () => undefined)
  .handle(order, (_input, run) => run.waitFor('paid').then(() => undefined))
const giveUp = (): never => {
  throw new GiveUp('no account')
}
export const dies: Handlers<'send it'> = defineHandlers().handle(task, giveUp)

export function enqueueTasks(mill: TestMill, length: number): Promise<unknown> {
  return mill.enqueueMany(task, Array.from<undefined>({ length }))
}

/** A worker that stays alive, and claims nothing. */
export function reportWorker(
  sql: Client,
  kind: JobKind = task,
  concurrency = 10,
): Promise<unknown> {
  return sql.query(
    `insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
     values ($1, now(), now() + interval '1 year', $2, 0, '{"*":null}', json_build_object($1::text, null))`,
    [kind.name, concurrency],
  )
}

/** Starts a run that never ends, in the worker of `reportWorker`. */
export async function hang({ mill, sql }: Scene): Promise<void> {
  await mill.claim({ kinds: [task], lease: '20d' })
  await sql.query('update leases set worker = $1', [task.name])
}

/** Workflows that get their signal after this time. */
export async function payOrders(mill: TestMill, count: number, after: '2s' | '3h'): Promise<void> {
  const jobs = await mill.enqueueMany(
    order,
    Array.from({ length: count }, (_each, n) => n),
  )
  await mill.drain(works, { for: after })
  for (const { id } of jobs) await mill.jobs.signal(order, id, 'paid', true)
  await mill.drain(works)
}

export async function completeTasks(mill: TestMill): Promise<void> {
  await enqueueTasks(mill, 3)
  await mill.drain(works)
}

async function addConsumer(
  { mill, sql }: Scene,
  events: number,
  leaseEnd: string | null,
): Promise<void> {
  await mill.publishMany(
    orders,
    Array.from({ length: events }, (_each, data) => ({ data })),
  )
  await sql.query(
    `insert into consumers (stream, consumer, token, holder, lease_ends_at) values ('orders', 'sums', 1, $1::text, $1::timestamptz)`,
    [leaseEnd],
  )
  mill.advance('20m')
}

async function catchUp({ mill, sql }: Scene): Promise<void> {
  await sql.query('update consumers set holder = null, lease_ends_at = null')
  const head = await until(async () => {
    await mill.streams.read(orders, { limit: 1 })
    const [stream] = await mill.streams.list()
    return stream?.waiting === 0 && stream.head
  })
  await mill.streams.save(orders, 'sums', head)
}

const recover = ({ mill }: Scene): Promise<unknown> => mill.drain(works, { for: '3m' })

async function workOff({ mill }: Scene): Promise<void> {
  await mill.jobs.cancel({ state: 'running' }, { force: true })
  await mill.drain(works)
}

// The other rules are tested with their features.
type LocalRule = Exclude<
  Rule,
  | 'commit-pending'
  | 'coordinator-down'
  | 'patch-missing'
  | 'runs-refused'
  | 'provider-down'
  | 'consumer-stuck'
  | 'blocked-too-long'
  | 'login-refused'
  | 'error-after-transaction'
  | 'schedule-drops-times'
>
/** An incident for each rule. Those that need a cluster are in test/citus. */
export const INCIDENTS: Readonly<Record<LocalRule, Incident>> = {
  'no-worker': {
    minutes: 0,
    cause: ({ mill }) => mill.enqueue(task),
    cure: recover,
    shows: 'send it',
    alert: 'NoWorker',
    page: 'queues',
  },
  'schedule-unserved': {
    minutes: 10,
    async cause({ mill, sql }) {
      await reportWorker(sql, order)
      await mill.schedule(SCHEDULE, { every: '1d', kind: task })
      await mill.schedules.runNow(SCHEDULE)
      mill.advance('10m')
    },
    shows: 'send it',
    alert: 'ScheduleUnserved',
    page: 'schedules',
  },
  'waits-too-long': {
    minutes: 6,
    async cause(scene) {
      await reportWorker(scene.sql, task, 1)
      await enqueueTasks(scene.mill, 20)
      await hang(scene)
      scene.mill.advance('6m')
    },
    cure: workOff,
    shows: 'send it',
    alert: 'WaitsTooLong',
    page: 'queues',
  },
  'always-rate-limited': {
    minutes: 150,
    async cause({ mill }) {
      await mill.enqueue(task)
      const rateLimited = defineHandlers().handle(task, () =>
        Promise.reject(new RateLimited('20m')),
      )
      await mill.drain(rateLimited, { for: '150m' })
    },
    shows: 'rate limited',
    alert: 'AlwaysRateLimited',
    page: 'queues',
  },
  'backlog-grows': {
    minutes: 20,
    async cause({ mill, sql }) {
      await reportWorker(sql)
      await mill.queues.limit(QUEUE, { concurrency: 1 })
      await enqueueTasks(mill, 1_001)
      await hang({ mill, sql })
      for (let minute = 0; minute < 20; minute += 1) {
        await mill.enqueue(task)
        mill.advance('1m')
      }
    },
    shows: QUEUE,
    alert: 'BacklogGrows',
    page: 'queues',
  },
  'run-too-long': {
    minutes: 6,
    async cause(scene) {
      await completeTasks(scene.mill)
      await scene.mill.enqueue(task)
      await hang(scene)
      scene.mill.advance('6m')
    },
    shows: 'running',
    alert: 'RunTooLong',
    page: 'jobs',
  },
  'lock-outlives-run': {
    minutes: 1,
    async cause({ mill }) {
      const worker = mill
        .worker()
        .handle(task, () =>
          mill.withLock(QUEUE, { ttl: '1d' }, () => new Promise(() => (isHeld = true))),
        )
      let isHeld = false
      const { id } = await mill.enqueue(task)
      await worker.start()
      await until(() => isHeld)
      await worker.stop({ grace: 0 })
      await mill.jobs.cancel(id)
      mill.advance('1m')
      await until(async () => (await mill.health.attention()).length)
    },
    shows: QUEUE,
    alert: 'LockOutlivesRun',
    page: 'locks',
  },
  'workflow-stuck': {
    minutes: 16,
    async cause({ mill }) {
      await payOrders(mill, 5, '2s')
      await mill.enqueueMany(order, [1, 2])
      await mill.drain(works, { for: '16m' })
    },
    async cure({ mill }) {
      for await (const { id } of mill.jobs.list({ waiting: 'suspended' }))
        await mill.jobs.signal(order, id, 'paid', true)
      await mill.drain(works)
    },
    shows: 'paid',
    alert: 'WorkflowStuck',
    page: 'jobs',
  },
  'runs-fail': {
    minutes: 20,
    async cause({ mill }) {
      await enqueueTasks(mill, 50)
      const partnerDown = defineHandlers().handle(task, () =>
        Promise.reject(new Error('the partner is down')),
      )
      await mill.drain(partnerDown, { for: '1m' })
      await until(async () => (await mill.jobs.totals())[0]?.failed === 50)
      mill.advance('19m')
    },
    cure: recover,
    shows: 'the partner is down',
    alert: 'RunsFail',
    page: 'failures',
  },
  'keeps-failing': {
    minutes: 330,
    async cause({ mill }) {
      await mill.schedule(SCHEDULE, { every: '1h', kind: task, overlap: 'skip' })
      const fails = defineHandlers().handle(task, () => Promise.reject(new Error('status 500')))
      await mill.drain(fails, { for: '330m' })
    },
    cure: recover,
    shows: 'status 500',
    alert: 'KeepsFailing',
    page: 'jobs',
  },
  'schedule-failed': {
    minutes: 30 * 60,
    async cause({ mill }) {
      await mill.schedule(SCHEDULE, { every: '1d', kind: task })
      await mill.drain(dies, { for: '30h' })
    },
    cure: recover,
    shows: 'no account',
    alert: 'ScheduleFailed',
    page: 'schedules',
  },
  'jobs-died': {
    minutes: 180,
    async cause({ mill }) {
      await mill.enqueue(task)
      await mill.drain(dies, { for: '3h' })
    },
    cure: recover,
    shows: 'no account',
    alert: 'JobsDied',
    page: 'failures',
  },
  'schedule-late': {
    minutes: 70,
    async cause({ mill }) {
      await mill.schedule(SCHEDULE, { every: '1h', kind: task, overlap: 'allow' })
      mill.advance('70m')
    },
    cure: recover,
    shows: SCHEDULE,
    alert: 'ScheduleLate',
    page: 'schedules',
  },
  'schedule-blocked': {
    minutes: 7 * 60,
    async cause(scene) {
      await scene.mill.schedule(SCHEDULE, { every: '1d', kind: task, overlap: 'skip' })
      await scene.mill.schedules.runNow(SCHEDULE)
      await hang(scene)
      scene.mill.advance('7h')
    },
    shows: 'running',
    alert: 'ScheduleBlocked',
    page: 'jobs',
  },
  'keys-halted': {
    minutes: 0,
    async cause({ mill }) {
      await mill.send(hooks, 1, { key: 'ada' })
      await mill.drain(defineHandlers().deliver(hooks, giveUp))
    },
    cure: ({ mill }) =>
      mill.drain(
        defineHandlers().deliver(hooks, () => undefined),
        { for: '1m' },
      ),
    shows: 'ada',
    alert: 'OutboxHalted',
    page: 'outboxes',
  },
  'workers-full': {
    minutes: 2,
    async cause(scene) {
      await reportWorker(scene.sql, task, 1)
      await enqueueTasks(scene.mill, 2)
      await hang(scene)
      scene.mill.advance('2m')
    },
    cure: workOff,
    shows: 'send it',
    alert: 'WorkersFull',
    page: 'workers',
  },
  'pause-forgotten': {
    minutes: 61,
    async cause({ mill }) {
      await mill.queues.pause(QUEUE)
      await mill.enqueue(task)
      mill.advance('61m')
    },
    cure: recover,
    shows: QUEUE,
    alert: 'PauseForgotten',
    page: 'queues',
  },
  'consumer-stopped': {
    minutes: 20,
    cause: (scene) => addConsumer(scene, 1, null),
    cure: catchUp,
    shows: 'sums',
    alert: 'ConsumerStopped',
    page: 'streams',
  },
  'consumer-behind': {
    minutes: 20,
    cause: (scene) => addConsumer(scene, 10_001, '2200-01-01'),
    cure: catchUp,
    shows: 'sums',
    alert: 'ConsumerBehind',
    page: 'streams',
  },
  'leases-expired': {
    minutes: 30,
    async cause({ mill }) {
      await mill.enqueue(task)
      await mill.claim({ kinds: [task], lease: '1s' })
      mill.advance('30m')
    },
    cure: recover,
    shows: 'send it',
    alert: 'LeasesExpired',
    page: 'workers',
  },
  'runs-lost': {
    minutes: 0.5,
    async cause({ mill }) {
      await enqueueTasks(mill, 6)
      await mill.claim({ kinds: [task], limit: 6, lease: '1s' })
      mill.advance('30s')
    },
    cure: ({ mill }) => mill.drain(works),
    shows: 'gone',
    alert: 'WorkersLost',
    page: 'workers',
  },
}
