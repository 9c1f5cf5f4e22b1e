import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { open } from 'millrace'
import { freshDatabase } from '../support/database.ts'
import { proxyTo } from '../support/proxy.ts'
import { until } from '../support/until.ts'
import { between, seededRandom } from '../torture/random.ts'
import { createPool, planned, start, TABLES } from '../torture/workflows/application.ts'
import type { Application, Started } from '../torture/workflows/application.ts'
import { violationsOf } from '../torture/workflows/check.ts'
import { isDrained, readEvidence } from '../torture/workflows/evidence.ts'
import { createHandler } from '../torture/workflows/handler.ts'
import { randomPlan } from '../torture/workflows/plan.ts'
import { send } from '../torture/workflows/sender.ts'

export interface CrashOptions {
  readonly seed: number
  /** Each worker gets two new workflows, and those that the workers before it have left. */
  readonly workers: number
}

export interface Comparison {
  readonly crashes: number
  readonly violations: readonly string[]
}

const EVENTS = ['start', 'asyncStart'].map((event) => `tracing:millrace:statement:${event}`)
const WRITES = /^(?:save_step|call_jobs|settle_|notify_parents|cancel_children|reopen_children)/
const EXPIRE = `
update millrace.leases set lease_ends_at = now() - interval '1 minute'
where job_id in (select job_id from millrace.leases for no key update skip locked)`

/**
 * Runs random workflows with one worker after another, and compares them with the model. Each worker but the
 * last loses all connections permanently, before or after a random write. The database cannot tell that from
 * a killed process, and no process has to start.
 */
export async function compareWithModel({ seed, workers }: CrashOptions): Promise<Comparison> {
  await using database = await freshDatabase()
  await using pool = createPool(database.url)
  await using mill = await open(database.url, { migrate: 'auto', logger: false })
  await pool.query(TABLES)
  const random = seededRandom(seed)
  const application = { mill, pool, random }
  const over = new AbortController()
  const started: Started[] = []
  let crashes = 0

  async function work(): Promise<void> {
    for (let worker = 1; worker <= workers; worker += 1) {
      for (const name of [`${worker}a`, `${worker}b`]) {
        started.push(await start(application, randomPlan(random, name)))
      }
      const events = worker === workers ? Infinity : between(random, 1, 80)
      if (await workUntilCrash(database.url, application, events)) crashes += 1
      await pool.query(EXPIRE)
    }
  }

  await Promise.all([
    send({ ...application, random: seededRandom(seed + 1) }, over.signal),
    work().finally(() => over.abort()),
  ])
  return { crashes, violations: violationsOf(await readEvidence(pool, started)) }
}

/** False: the worker ran out of work before its writes had started or ended this many times. */
async function workUntilCrash(
  url: string,
  { pool }: Application,
  events: number,
): Promise<boolean> {
  let left = events
  await using proxy = await proxyTo(url, { reject: () => (left > 0 ? undefined : Buffer.of()) })
  await using mill = await open(proxy.url, { logger: false })
  function count(context: unknown): void {
    if (!WRITES.test(Object(context).statement)) return
    left -= 1
    if (left === 0) proxy.reset()
  }
  await mill.worker({ grace: 0 }).handle(planned, createHandler(pool)).start()
  for (const event of EVENTS) subscribe(event, count)
  // The checker names the jobs that are left.
  await until(() => left <= 0 || isDrained(pool), { every: 25 }).catch(() => undefined)
  for (const event of EVENTS) unsubscribe(event, count)
  return left <= 0
}
