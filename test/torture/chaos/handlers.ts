import { setTimeout as pause } from 'node:timers/promises'
import type { JobKind, ParsedOf, Paused, Run, Worker } from 'millrace'
import type { Pool } from 'pg'
import type { FactLog } from '../history/log.ts'
import { perform, task } from '../processes/task.ts'
import {
  child,
  doomed,
  gathered,
  mails,
  narrow,
  paged,
  parent,
  single,
  tick,
  timely,
} from './kinds.ts'

/** What the handlers of one worker share. */
export interface HandlerContext {
  readonly worker: Worker
  readonly emit: FactLog
  /** The application's own connections. */
  readonly own: Pool
}

export const CAPS = { concurrency: 12, queues: { default: 12, narrow: 2 }, kinds: { paged: 3 } }

/** Registers a handler for every kind. Each logs its start and its end. */
export function handleAll(context: HandlerContext): void {
  const { worker } = context
  worker.handle(
    task,
    instrumented(context, doTask, ({ isTransactional }) => isTransactional),
  )
  worker.handle(gathered, instrumented(context, doGathered, always))
  worker.handle(paged, instrumented(context, turnPage), { concurrency: CAPS.kinds.paged })
  worker.handle(parent, instrumented(context, enqueueChildren))
  for (const each of [child, timely, tick] as const)
    worker.handle(each, instrumented(context, nothing))
  worker.handle(narrow, instrumented<typeof narrow>(context, takeTime))
  worker.handle(doomed, instrumented<typeof doomed>(context, takeTime))
  worker.handle(single, instrumented<typeof single>(context, takeTime))
  worker.deliver(mails, ({ fails }, { id, key, failures }) =>
    deliver(context, { id, key: key ?? '', isFailing: failures < fails }),
  )
}

/** Does the work. May return a function that runs `run.transaction` after the end has been logged. */
type Body<K extends JobKind> = (
  input: ParsedOf<K>,
  run: Run<K>,
  worker: string,
) => Promise<Paused | (() => Promise<void>) | void>

function instrumented<K extends JobKind>(
  { worker: { id: worker }, emit }: HandlerContext,
  body: Body<K>,
  isTransactional: (input: ParsedOf<K>) => boolean = never,
): (input: ParsedOf<K>, run: Run<K>) => Promise<Paused | void> {
  return async (input, run) => {
    const own = { job: run.id, run: run.number }
    const details = { worker, kind: run.kind, queue: run.queue }
    emit({ what: 'started', ...own, ...details, isTransactional: isTransactional(input) })
    run.signal.addEventListener('abort', () => emit({ what: 'aborted', ...own }), { once: true })
    let end: Awaited<ReturnType<Body<K>>>
    try {
      end = await body(input, run, worker)
    } finally {
      // Before the transaction: a process killed right after its commit could not log it any more.
      emit({ what: 'returned', ...own })
    }
    if (typeof end !== 'function') return end
    await end()
  }
}

function always(): boolean {
  return true
}

function never(): boolean {
  return false
}

const EFFECT = 'insert into effects (job, run, worker) values ($1, $2, $3)'
const DONE = 'insert into enqueues_done (enqueue, job, run) select unnest($1::int[]), $2, $3'

const doTask: Body<typeof task> = async (input, run, worker) => {
  await perform(input, run)
  if (!input.isTransactional) return
  return () =>
    run.transaction(async (tx) => {
      await tx.query(EFFECT, [run.id, run.number, worker])
    })
}

const doGathered: Body<typeof gathered> = async ({ enqueues }, run, worker) => {
  await pause(5)
  return () =>
    run.transaction(async (tx) => {
      await tx.query(EFFECT, [run.id, run.number, worker])
      await tx.query(DONE, [enqueues, run.id, run.number])
    })
}

const turnPage: Body<typeof paged> = async ({ pages }, run) => {
  if (run.carry.page >= pages) return
  await pause(10)
  run.carry = { page: run.carry.page + 1 }
  return run.pause({ for: '20ms' })
}

const enqueueChildren: Body<typeof parent> = async ({ children, failures }, run) => {
  for (let index = 0; index < children; index += 1) await run.enqueue(child, { parent: run.id })
  if (run.failures < failures) throw new Error('fails as planned')
}

async function takeTime(
  { ms }: { readonly ms: number },
  { signal }: { readonly signal: AbortSignal },
): Promise<void> {
  await pause(ms, undefined, { signal })
}

async function nothing(): Promise<void> {
  await pause(1)
}

interface Attempt {
  readonly id: string
  readonly key: string
  readonly isFailing: boolean
}

// The receiver accepts a delivery only from the lease holder, because a frozen process may continue
// with a message that others have delivered meanwhile.
const NOTE = `
  insert into post.deliveries (key, id, what, process)
  select $1, $2, $3, $4
  where exists (select from millrace.leases where job_id = $2 and worker = $5)`

async function deliver({ own, worker }: HandlerContext, attempt: Attempt): Promise<void> {
  const { id, key, isFailing } = attempt
  const note = async (what: string): Promise<void> => {
    const { rowCount } = await own.query(NOTE, [key, id, what, process.pid, worker.id])
    if (rowCount === 0) throw new Error('the receiver knows of another sender')
  }
  await note('begins')
  await pause(3)
  await note(isFailing ? 'fails' : 'ends')
  if (isFailing) throw new Error('not this time')
}
