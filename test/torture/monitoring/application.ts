import { defineHandlers, defineJob, defineOutbox, GiveUp, RateLimited, typed } from 'millrace'
import type {
  Handlers,
  HookInput,
  JobKind,
  OutboxDefinition,
  Run,
  Schema,
  TransactionProducer,
} from 'millrace'
import type { TestMill } from 'millrace/testing'
import { Client } from 'pg'
import { databaseOfFile } from '../../support/file-database.ts'

// Each kind has a queue of its name, so that the slots of one cannot stand in for those of another.

export interface Task {
  /** The dedup key, outbox key or group. */
  readonly key: string
  readonly does: 'complete' | 'fail-once' | 'fail' | 'give-up' | 'hold' | 'pause' | 'sleep'
}

type Kind<Name extends string, More = unknown> = JobKind<
  { name: Name; input: Task; parsed: Task; carry: undefined; result: unknown } & More
>
type Outbox<Name extends string> = OutboxDefinition<{ name: Name; input: Task; message: Task }>

const signals: { paid: Schema<number, number> } = { paid: typed<number>() }
const input = typed<Task>()
const key = (task: Task): string => task.key
const retry = {
  failures: 20,
  backoff: { type: 'exponential', base: '5m', cap: '1h', jitter: 0 },
} as const
const inQueue = (queue: string) => ({ queue, input, retry })

const hook = defineJob('hook', { queue: 'hook', input: typed<HookInput<Task>>() })
export const plain: Kind<'plain'> = defineJob('plain', inQueue('plain'))
export const hooked: Kind<'hooked'> = defineJob('hooked', {
  ...inQueue('hooked'),
  whenDead: hook,
  whenCancelled: hook,
})
export const rerun: Kind<'rerun'> = defineJob('rerun', {
  ...inQueue('rerun'),
  dedup: { key, scope: 'live', rerun: true },
})
export const serial: Kind<'serial'> = defineJob('serial', {
  ...inQueue('serial'),
  group: key,
  limits: { perGroup: { concurrency: 1, counts: 'jobs' } },
})
export const parent: Kind<'parent'> = defineJob('parent', inQueue('parent'))
export const order: Kind<'order', { signals?: typeof signals }> = defineJob('order', {
  ...inQueue('order'),
  signals,
})
export const keyed: Outbox<'keyed'> = defineOutbox('keyed', {
  queue: 'keyed',
  message: input,
  retry,
  key,
  group: key,
  onDead: 'halt',
})
export const rated: Outbox<'rated'> = defineOutbox('rated', {
  queue: 'rated',
  message: input,
  retry,
  key,
  onDead: 'continue',
  limits: { rate: { limit: 1, per: '10m' } },
})

function attempt({ does }: Task, run: Pick<Run, 'number'>): void {
  const isFirst = run.number === 1
  if (does === 'fail' || (does === 'fail-once' && isFirst)) throw new Error('status 500')
  if (does === 'give-up' && isFirst) throw new GiveUp('status 400')
  if (does === 'hold' && isFirst) throw new RateLimited('20m')
}

async function perform(task: Task, run: Pick<Run, 'number' | 'pause' | 'sleep'>) {
  attempt(task, run)
  if (task.does === 'sleep') await run.sleep('trial', '30d')
  return task.does === 'pause' ? run.pause({ for: '2h' }) : undefined
}

export const handlers: Handlers<string> = defineHandlers()
  .handle(hook, () => undefined)
  .handle(plain, perform)
  .handle(hooked, perform)
  .handle(rerun, async (task, run) => {
    // A newer job would supersede one without a step, instead of waiting for it.
    await run.step('load', () => null)
    return perform(task, run)
  })
  .handle(serial, perform)
  .handle(parent, async (task, run) => {
    await run.call(hooked, task, { name: 'child', expires: '1h' }).catch(() => undefined)
  })
  .handle(order, async (task, run) => {
    await run.waitFor('paid')
    return perform(task, run)
  })
  .deliver(keyed, attempt)
  .deliver(rated, attempt)

/** Commits the work in a transaction of the application, which leaves more to the workers than a direct call. */
export async function inTransaction(
  mill: TestMill,
  work: (producer: TransactionProducer) => Promise<unknown>,
): Promise<void> {
  const client = new Client(await databaseOfFile())
  await client.connect()
  try {
    await client.query('begin')
    await work(mill.in(client))
    await client.query('commit')
  } finally {
    await client.end()
  }
}
