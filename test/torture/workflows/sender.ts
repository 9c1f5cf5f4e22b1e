import { setTimeout as pause } from 'node:timers/promises'
import { DatabaseError } from 'millrace'
import type { PoolClient } from 'pg'
import { between } from '../random.ts'
import { CANCEL, planned, TO_RETRY } from './application.ts'
import type { Application } from './application.ts'

interface Request {
  readonly job_id: string
  readonly name: string
}

// A job that has ended takes no signal, so its requests stay until it is retried.
const TAKE = `
delete from requests where ctid = (
  select ctid from requests
  where due_at <= now()
    and job_id in (select job_id from millrace.ready union all select job_id from millrace.leases)
  order by due_at limit 1 for update skip locked
)
returning job_id, name`

/** Returns whether there was something to do. */
type Task = (application: Application) => Promise<boolean>

/**
 * Sends the signals that workflows request, cancels workflows and retries them, until `signal`
 * aborts.
 */
export async function send(
  application: Application,
  signal: AbortSignal,
  otherTasks: readonly Task[] = [],
): Promise<void> {
  async function repeat(work: Task, idleMs: number): Promise<void> {
    while (!signal.aborted)
      if (!(await work(application).catch(rethrowUnlessRetryable))) await pause(idleMs)
  }
  await Promise.all([
    repeat(handleNextRequest, 30),
    repeat(handleNextRequest, 50),
    repeat(retry, 200),
    ...otherTasks.map((task) => repeat(task, 100)),
  ])
}

/** A statement may time out while its process is frozen. The work is then still to do. */
function rethrowUnlessRetryable(error: unknown): false {
  if (error instanceof DatabaseError && error.retryable) return false
  throw error
}

async function retry({ mill, pool }: Application): Promise<boolean> {
  const { rows } = await pool.query<Pick<Request, 'job_id'>>(TO_RETRY)
  for (const { job_id } of rows) await mill.jobs.retry(job_id)
  return rows.length > 0
}

/** The request is deleted in a transaction, so another sender handles it if this one is killed. */
async function handleNextRequest(application: Application): Promise<boolean> {
  const tx = await application.pool.connect()
  try {
    await tx.query('begin')
    const [request] = (await tx.query<Request>(TAKE)).rows
    await tx.query(
      request === undefined ? 'rollback' : await handleRequest(request, tx, application),
    )
    return request !== undefined
  } catch (error) {
    await tx.query('rollback')
    throw error
  } finally {
    tx.release()
  }
}

async function handleRequest(
  { job_id: id, name }: Request,
  tx: PoolClient,
  { mill, random }: Application,
): Promise<'commit' | 'rollback'> {
  if (name === CANCEL) {
    await mill.jobs.cancel(id, { force: random() < 0.3 })
    // The retry meets children that are still being cancelled.
    if (random() < 0.5) await mill.jobs.retry(id)
    return 'commit'
  }
  const isRolledBack = random() < 0.15
  const sender = isRolledBack || random() < 0.7 ? mill.in(tx) : mill
  const data = isRolledBack ? 'rolled back' : `go:${name}`
  const { applied } = await sender.signal(planned, id, `go:${name}`, data)
  await pause(between(random, 0, 30))
  return isRolledBack || applied === 0 ? 'rollback' : 'commit'
}
