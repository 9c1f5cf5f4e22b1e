import { freshPeerDatabase } from '../../support/database.ts'
import type { Observer } from '../observer.ts'
import { MONDAY } from '../values.ts'
import type { Untyped } from '../values.ts'

export interface PgBossSide {
  readonly url: string
  /** Starts pg-boss, and creates the queue `job` with these options. */
  start(queue?: object): Promise<Untyped>
  /** The same on pg-boss's test clock. `advance` also runs its maintenance. */
  frozen(queue?: object, options?: object): Promise<FrozenBoss>
}

export interface FrozenBoss {
  readonly boss: Untyped
  readonly clock: Untyped
  advance(ms: number): Promise<void>
}

/** Options of `work`: the shortest interval that pg-boss allows. */
export const POLL = { pollingIntervalSeconds: 0.5 } as const

export async function openPgBoss(
  { PgBoss, TestClock }: Untyped,
  { defer }: Observer,
): Promise<PgBossSide> {
  const { url, drop } = await freshPeerDatabase()
  defer(drop)

  async function start(queue: object = {}, options: object = {}): Promise<Untyped> {
    const defaults = { connectionString: url, max: 4, schedule: false, supervise: false }
    const boss = new PgBoss({ ...defaults, ...options })
    boss.on('error', () => {})
    await boss.start()
    defer(() => boss.stop({ graceful: false }))
    await boss.createQueue('job', queue)
    return boss
  }

  return {
    url,
    start,
    async frozen(queue, options) {
      const clock = new TestClock(MONDAY)
      const intervals = { maintenanceIntervalSeconds: 1, monitorIntervalSeconds: 1 }
      const boss = await start(queue, { clock, ...intervals, ...options })
      async function advance(ms: number): Promise<void> {
        await clock.setTime(clock.now() + ms)
        await boss.supervise('job')
      }
      return { boss, clock, advance }
    },
  }
}

/** Starts a worker that passes the name in the data of each job to `handle`. */
export function work(
  boss: Untyped,
  handle: (name: string, job: Untyped) => unknown,
  options: object = {},
): Promise<string> {
  return boss.work('job', { ...POLL, ...options }, async ([job]: Untyped) => {
    await handle(job.data.name, job)
  })
}

/** Fetches and completes the jobs that are due, and returns their names. */
export async function drain(boss: Untyped, queue = 'job'): Promise<string[]> {
  const names: string[] = []
  for (;;) {
    const [job] = await boss.fetch(queue)
    if (job === undefined) return names
    names.push(job.data.name)
    await boss.complete(queue, job.id)
  }
}

export async function bossState(boss: Untyped, id: string): Promise<string> {
  const [job] = await boss.findJobs('job', { id })
  return job?.state ?? 'gone'
}
