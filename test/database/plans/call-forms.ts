import { createId } from '../../../src/core/id.ts'
import { defineJob, defineOutbox, defineStream, typed } from '../../../src/index.ts'
import type { JobKind, Mill, TransactionProducer } from '../../../src/index.ts'
import type { Dedup, DedupMode } from '../../../src/jobs/define/dedup-options.ts'
import type { Merge } from '../../../src/jobs/define/merge-rule.ts'

/** The job that exists before a call. Without one, the id is empty. */
interface Target {
  readonly key: string
  readonly id: string
}

/** One way to make a call that an application may make for each request. */
export interface CallForm<Caller> {
  readonly title: string
  /** Whether `npm test` runs it. */
  readonly isBasic: boolean
  /** Creates the job that the call finds, and returns its id. */
  readonly arrange: (mill: Mill, key: string) => Promise<string>
  readonly call: (caller: Caller, target: Target) => Promise<unknown>
}

type Calls<Caller> = Readonly<Record<string, CallForm<Caller>['call']>>
type State = 'no' | 'a pending' | 'a running' | 'a finished'

const input = typed<string>()
const key = (value: string): string => value

const DEDUPS = {
  pending: { key },
  live: { key, scope: 'live' },
  record: { key, scope: 'record' },
  throttle: { key, throttle: '1h' },
  debounce: { key, debounce: '1h', atMost: '2h' },
  rerun: { key, scope: 'live', rerun: true },
  due: { key, due: 'new' },
  keepBackoff: { key, keepBackoff: true },
  acrossGroups: { key, acrossGroups: true },
} satisfies Record<
  DedupMode['type'] | 'rerun' | 'due' | 'keepBackoff' | 'acrossGroups',
  Dedup<string>
>

type StringMerge = Merge<string, undefined>
const MERGES: Record<Extract<StringMerge, string> | 'function', StringMerge | undefined> = {
  replace: undefined,
  keep: 'keep',
  independent: 'independent',
  function: (existing) => ({ input: existing.input }),
}

const PLACEMENTS = {
  group: { group: key },
  concurrency: { limits: { concurrency: 1_000 } },
  rate: { limits: { rate: { limit: 1_000, per: '1s' } }, cost: 2 },
  perGroup: { group: key, limits: { perGroup: { concurrency: 1 } } },
} as const

async function createJob(mill: Mill, kind: JobKind, key: string, state: State): Promise<string> {
  if (state === 'no') return ''
  const { id } = await mill.enqueue(kind, key)
  if (state === 'a pending') return id
  // Ends a debounce, and puts the job before those of earlier calls.
  await mill.jobs.reschedule(id, { delay: 0, priority: 0 })
  const [handle] = await mill.claim({ kinds: [kind], limit: 1, lease: '1h' })
  if (handle?.id !== id) throw new Error(`could not claim the new job of ${kind.name}`)
  if (state === 'a finished') await handle.complete(undefined)
  return id
}

/** Each call in each state. */
function formsOf<Caller>(
  kind: JobKind,
  states: readonly State[],
  calls: Calls<Caller>,
  isBasic = true,
): CallForm<Caller>[] {
  return states.flatMap((state) =>
    Object.entries(calls).map(([name, call]) => ({
      title: `${name} (${kind.name}) with ${state} job`,
      isBasic: isBasic && (state === 'no' || state === 'a pending'),
      arrange: (mill: Mill, key: string) => createJob(mill, kind, key, state),
      call,
    })),
  )
}

const enqueuesOf = (kind: JobKind): Calls<TransactionProducer> => ({
  enqueue: (caller, { key }) => caller.enqueue(kind, key),
  enqueueMany: (caller, { key }) => caller.enqueueMany(kind, [key, `${key} too`]),
})

const EXISTING = ['a pending', 'a running', 'a finished'] as const

const dedupForms = Object.entries(DEDUPS).flatMap(([mode, dedup]) =>
  Object.entries(MERGES).flatMap(([rule, merge]) => {
    if (mode === 'record' && merge !== undefined) return []
    const kind = defineJob(`${mode}.${rule}`, { input, dedup, merge, keep: { completed: '7d' } })
    return formsOf(kind, ['no', ...EXISTING], enqueuesOf(kind), merge === undefined)
  }),
)

const placementForms = Object.entries(PLACEMENTS).flatMap(([queue, placement]) =>
  Object.entries({ keyless: undefined, ...DEDUPS }).flatMap(([mode, dedup]) => {
    const kind = defineJob(`${queue}.${mode}`, {
      input,
      queue,
      dedup,
      keep: { completed: '7d' },
      ...placement,
    })
    return formsOf(kind, ['no', 'a pending'], enqueuesOf(kind), dedup === undefined)
  }),
)

const plain = defineJob('plain', { input })
const order = defineJob('order', {
  input,
  dedup: { key: key, scope: 'pending' },
  signals: { paid: input },
})
const clicks = defineStream('clicks', { data: input })
const mails = defineOutbox('mails', { message: input })
const changes = defineOutbox('changes', { message: input, key, onDead: 'continue' })

/** The calls that work inside and outside a transaction. */
export const PRODUCER_FORMS: readonly CallForm<TransactionProducer>[] = [
  ...formsOf<TransactionProducer>(plain, ['no'], {
    ...enqueuesOf(plain),
    'enqueue for later': (caller, { key }) => caller.enqueue(plain, key, { delay: '1h' }),
    'enqueue by id': (caller, { key }) => caller.enqueue(plain, key, { id: createId(Date.now()) }),
    publish: (caller, { key }) => caller.publish(clicks, key, { key }),
    'publish by id': (caller, { key }) => caller.publish(clicks, key, { id: createId(Date.now()) }),
    publishMany: (caller, { key }) => caller.publishMany(clicks, [{ data: key }, { data: key }]),
    saveOffset: (caller) => caller.saveOffset(clicks, 'counter', 0),
    send: (caller, { key }) => caller.send(mails, key),
    'send by key': (caller, { key }) => caller.send(changes, key),
    notify: (caller, { key }) => caller.notify('news', key),
    async 'schedule and remove'(caller, { key }) {
      await caller.schedule(key, { every: '1h', kind: plain, overlap: 'allow', input: key })
      await caller.schedules.remove(key)
    },
  }),
  ...formsOf<TransactionProducer>(plain, ['a pending'], {
    'enqueue by id': (caller, { key, id }) => caller.enqueue(plain, key, { id }),
  }),
  ...dedupForms,
  ...placementForms,
  ...formsOf<TransactionProducer>(order, EXISTING, {
    'signal by id': (caller, { id }) => caller.signal(order, id, 'paid', ''),
    'signal once': (caller, { id, key }) => caller.signal(order, id, 'paid', '', { id: key }),
    'signal by key': (caller, { key }) => caller.signal(order, { dedupKey: key }, 'paid', ''),
    'cancel by id': (caller, { id }) => caller.jobs.cancel(id),
    'cancel by key': (caller, { key }) => caller.jobs.cancel({ kind: order, dedupKey: key }),
  }),
]

/** The calls that work only outside a transaction. */
export const CLIENT_FORMS: readonly CallForm<Mill>[] = [
  ...formsOf<Mill>(order, EXISTING, {
    'cancel by force': (mill, { id }) => mill.jobs.cancel(id, { force: true }),
    reschedule: (mill, { id }) => mill.jobs.reschedule(id, { delay: '1h' }),
    get: (mill, { id }) => mill.jobs.get(id),
    'list by key': (mill, { key }) => mill.jobs.list({ kind: order, dedupKey: key }).page(),
  }),
  ...formsOf<Mill>(order, ['a finished'], { wait: (mill, { id }) => mill.jobs.wait(id) }),
  ...formsOf<Mill>(plain, ['no'], {
    withLock: (mill, { key }) => mill.withLock(key, { ttl: '1m' }, () => undefined),
  }),
]
