import { freshPeerDatabase } from '../../support/database.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import type { Observer } from '../observer.ts'
import { hoursUntil } from '../values.ts'
import type { Untyped } from '../values.ts'

export interface GraphileSide {
  readonly url: string
  readonly graphile: Untyped
  /** Its `WorkerUtils`. */
  readonly utils: Untyped
  /** Starts a runner with the task `job`. */
  run(job: Task, options?: object): Promise<Untyped>
  /** Runs the jobs that are due. */
  runOnce(job: Task, options?: object): Promise<void>
  /** The payloads of the stored jobs, and in how many hours each is due. */
  stored(): Promise<unknown[]>
}

type Task = (payload: Untyped, helpers: Untyped) => unknown

export async function openGraphile(graphile: Untyped, { defer }: Observer): Promise<GraphileSide> {
  const { url, drop } = await freshPeerDatabase()
  defer(drop)
  const logger = new graphile.Logger(() => ignore)
  const shared = {
    connectionString: url,
    logger,
    noHandleSignals: true,
    pollInterval: 200,
    maxPoolSize: 4,
  }
  const utils = await graphile.makeWorkerUtils(shared)
  defer(() => utils.release())
  await utils.migrate()
  return {
    url,
    graphile,
    utils,
    async run(job, options) {
      const runner = await graphile.run({ ...shared, taskList: { job }, ...options })
      defer(() => runner.stop())
      return runner
    },
    async runOnce(job, options) {
      await graphile.runOnce({ ...shared, taskList: { job }, ...options })
      // It may return before the last outcome is stored.
      const locked = 'select from graphile_worker.jobs where locked_at is not null'
      await until(async () => (await runSql(url, locked)).length === 0)
    },
    async stored() {
      const rows: Untyped[] = await runSql(
        url,
        'select payload, run_at from graphile_worker._private_jobs order by id',
      )
      return rows.map(({ payload, run_at }) => [payload, hoursUntil(run_at)])
    },
  }
}

function ignore(): void {}
