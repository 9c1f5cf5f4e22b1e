import { Client } from 'pg'
import { connect } from '../../src/client.ts'
import type { Mill } from '../../src/mill.ts'
import type { Clock } from '../../src/core/time/clock.ts'
import { createEngine } from '../../src/database/connect.ts'
import { createExecutor } from '../../src/database/connections/executor.ts'
import type { Executor } from '../../src/database/connections/executor.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { prepareJob } from '../../src/jobs/enqueue/new-job.ts'
import { releaseReruns } from '../../src/jobs/dedup/rerun-statements.ts'
import { openSettings } from '../../src/open-options.ts'
import { createCleaner } from '../../src/worker/maintenance/cleaner.ts'
import type { Action, Target } from './lifecycle-actions.ts'
import type { NewJob } from './lifecycle-enqueue.ts'
import type { ActionResult } from './lifecycle-apply.ts'
import { KINDS } from './lifecycle-kinds.ts'
import { violationsIn } from './lifecycle-tables.ts'
import { onFailure, workerParts } from './lifecycle-worker.ts'
import type { WorkerParts } from './lifecycle-worker.ts'

/** The system under test: a mill on PostgreSQL, and workers whose components are driven step by step. */
export interface LifecycleMill extends AsyncDisposable {
  readonly sql: Client
  /** What the mill's clock shows; a sequence moves it. */
  now: number
  /** Runs the actions concurrently. */
  perform(actions: readonly Action[]): Promise<readonly ActionResult[]>
  /** The violated invariants of the tables. */
  violations(): Promise<readonly string[]>
  /** Empties the tables, and forgets what the workers knew. */
  reset(now: number): Promise<void>
  close(): Promise<void>
}

/** In a schema of its own, `life`, of an empty database. */
export async function createLifecycleMill(url: string): Promise<LifecycleMill> {
  const time = { now: 0 }
  // The sequence controls the time, but timers (such as the wait for a lock) are real.
  const clock: Clock = {
    now: () => time.now,
    elapsed: () => time.now,
    after(ms, callback) {
      const timer = setTimeout(callback, Math.max(0, Math.min(ms, MAX_WAIT_MS)))
      return () => clearTimeout(timer)
    },
  }
  const options = { schema: SCHEMA, migrate: 'auto', wake: 'poll', logger: false } as const
  const mill = await connect(await createEngine(url), openSettings(options, false), clock)
  const executor = createExecutor({
    engine: await createEngine(url),
    namespace: createNamespace(SCHEMA),
    origin: { schema: SCHEMA, prefix: '' },
    clock,
    databaseClock: null,
    timeoutMs: 20_000,
    prepare: true,
  })
  const sql = new Client({ connectionString: url })
  await sql.connect()
  await sql.query(`set search_path to ${SCHEMA}`)
  return assembleMill({ mill, executor, sql, time })
}

const SCHEMA = 'life'
const MAX_WAIT_MS = 100
// Emptied by delete: truncate makes new files, and takes fifty times as long on tables this small.
const TABLES = 'jobs ready leases finished journal carries queues throttles'.split(' ')
const DECISION = { by: 'eve', why: 'as drawn' }

interface Parts {
  readonly mill: Mill
  readonly executor: Executor
  readonly sql: Client
  readonly time: { now: number }
}

function assembleMill({ mill, executor, sql, time }: Parts): LifecycleMill {
  let workers: WorkerParts
  let cleaner: ReturnType<typeof createCleaner>

  async function perform(actions: readonly Action[]): Promise<readonly ActionResult[]> {
    const results = await withTimeout(Promise.all(actions.map((action) => runAction(action))))
    // Workers do this every second: release the jobs that waited for the end of a run.
    await executor.lane('maintenance').run(releaseReruns, { hint_until: '-infinity' })
    return results
  }

  async function runAction(action: Action): Promise<ActionResult> {
    switch (action.do) {
      case 'enqueue':
        return enqueue(action.newJob)
      case 'claim':
        return workers.claim(action.worker, action.once)
      case 'settle': {
        const jobs = action.follow === null ? [] : [await prepared(action.follow)]
        return workers.settle(action.run, action.runEnd, jobs)
      }
      case 'checkpoint':
        return workers.checkpoint(action.run, action.carry)
      case 'renew':
        return workers.renew(action.worker)
      case 'crash':
        workers.crash(action.worker)
        return null
      case 'recover':
        await workers.recover(action.worker)
        return null
      case 'cancel':
        return mill.jobs.cancel(toSelector(action.target), { ...DECISION, force: action.force })
      case 'redrive': {
        // The model supersedes a job at its claim, and does not predict that.
        const { superseded: _predicted, ...result } = await mill.jobs.retry(
          toSelector(action.target),
        )
        return result
      }
      case 'reschedule':
        return mill.jobs.reschedule(toSelector(action.target), changesOf(action))
      case 'pause':
      case 'resume':
        await mill.queues[action.do](action.queue)
        await workers.learnPauses()
        return null
      case 'housekeep':
        await cleaner.sweep()
        return null
      case 'clean up':
        return (await mill.jobs.cleanup({ finishedBefore: action.olderThan })).applied
      case 'wait':
        time.now += action.ms
        return null
    }
  }

  async function enqueue(newJob: NewJob): Promise<ActionResult> {
    const { id, outcome } = await mill.enqueue(
      KINDS[newJob.kind],
      inputOf(newJob),
      optionsOf(newJob),
    )
    return { id, outcome }
  }

  function prepared(newJob: NewJob): ReturnType<typeof prepareJob> {
    const context = { options: optionsOf(newJob), now: time.now, maxPayload: 1_000 }
    return prepareJob(KINDS[newJob.kind], inputOf(newJob), context)
  }

  async function reset(now: number): Promise<void> {
    time.now = now
    await sql.query(TABLES.map((table) => `delete from ${table}`).join('; '))
    for (const queue of ['one', 'two']) await mill.queues.resume(queue)
    workers = await workerParts(executor)
    const lane = executor.lane('maintenance')
    cleaner = createCleaner({
      clock: executor.clock,
      aheadMs: () => 0,
      lane,
      intervalMs: 1_000,
      onFailure,
    })
  }

  async function close(): Promise<void> {
    await mill.close()
    await executor.close()
    await executor.engine.close()
    await sql.end()
  }

  return {
    sql,
    get now() {
      return time.now
    },
    set now(now) {
      time.now = now
    },
    perform,
    violations: () => violationsIn(sql),
    reset,
    close,
    [Symbol.asyncDispose]: close,
  }
}

// The mill's clock stands still, so a retry loop that it times would never end.
const ACTION_TIMEOUT_MS = 30_000

async function withTimeout<T>(work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const tooLong = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(
      () => reject(new Error(`no result within ${ACTION_TIMEOUT_MS} ms`)),
      ACTION_TIMEOUT_MS,
    )
  })
  return Promise.race([work, tooLong]).finally(() => clearTimeout(timer))
}

function inputOf({ key, v }: NewJob): { key: string; v: number } {
  return { key, v }
}

function optionsOf({ id, queue, priority, leaseMs, delay, expires }: NewJob): {
  id: string
  queue: string
  priority: 2 | 5 | 8
  lease: number
  delay: number | undefined
  expires: number | undefined
} {
  return {
    id,
    queue,
    priority: priorityOf(priority),
    lease: leaseMs,
    delay: delay ?? undefined,
    expires: expires ?? undefined,
  }
}

function changesOf({ delay, priority }: Extract<Action, { do: 'reschedule' }>): {
  delay: number | undefined
  priority: 2 | 5 | 8 | undefined
} {
  return {
    delay: delay ?? undefined,
    priority: priority === null ? undefined : priorityOf(priority),
  }
}

function priorityOf(level: number): 2 | 5 | 8 {
  return level === 2 ? 2 : level === 5 ? 5 : 8
}

function toSelector(target: Target): string | { kind: string } {
  return 'id' in target ? target.id : target
}
