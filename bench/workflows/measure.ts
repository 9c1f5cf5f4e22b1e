import type { TestServer } from '../../test/support/postgres-server.ts'
import { startProcess } from '../compare/child-process.ts'
import { watch } from '../compare/measure.ts'
import { createPostgresStore, createRedisStore } from '../compare/stores.ts'
import type { WorkflowOptions } from './options.ts'
import { sizesOf } from './plan.ts'
import type { Turn } from './plan.ts'
import { CONTENDER_ENV } from './setup.ts'

export interface Sample extends Turn {
  /** A rate or a time, in the unit of the part's goal. */
  readonly value: number | null
  /** In a part without peers: what `value` is compared with. */
  readonly baseline: number | null
  /** In a part with peers: processor time for one workflow, child or chunk. */
  readonly nodeMicros: number | null
  readonly serverMicros: number | null
  /** In `output`: chunks per second. */
  readonly rate?: number | null
  /** In `readers`: their connections, and those of them that sent a statement. */
  readonly openConnections?: number | null
  readonly usedConnections?: number | null
}

export interface Bench {
  readonly server: TestServer
  readonly options: WorkflowOptions
}

// A contender that loses work would otherwise be waited for without end.
const LIMIT_MS = 300_000

const at = (path: string): string => new URL(path, import.meta.url).href

/** Rejects if the contender has not done and recorded all of the work. */
export async function measure({ server, options }: Bench, { part, system }: Turn): Promise<Sample> {
  const store = await (system === 'bullmq' ? createRedisStore() : createPostgresStore(server))
  const second = part === 'sleepers' ? await createPostgresStore(server) : null
  try {
    const values = {
      module: at(system === 'millrace' ? 'millrace.mjs' : `peers/${system}.mjs`),
      taskModule: at('tasks/index.mjs'),
      task: part,
      url: store.url,
      options: { ...sizesOf(options), absurdSql: options.absurdSql, secondUrl: second?.url },
    }
    const signal = AbortSignal.timeout(
      LIMIT_MS *
        Math.ceil(options.scale) *
        (second === null && part !== 'restart' ? 1 : Math.max(3, options.rounds)),
    )
    const watched = watch(store)
    const result = await startProcess(
      // Peers write their logs to stdout, which is for the report.
      {
        what: `${system}, ${part}`,
        values,
        env: CONTENDER_ENV,
        signal,
        stdio: ['ignore', 2, 'pipe', 'ipc'],
      },
      watched.atMark,
    ).result
    const { value = null, baseline = null } = result
    const { rate = null, openConnections = null, usedConnections = null } = result
    const figures = { value, baseline, rate, openConnections, usedConnections }
    const { nodeMicros = null, serverMicros = null } = watched.cost(result)
    return { part, system, ...figures, nodeMicros, serverMicros }
  } finally {
    await store.close()
    await second?.close()
  }
}
