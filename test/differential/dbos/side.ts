import { randomUUID } from 'node:crypto'
import { freshPeerDatabase } from '../../support/database.ts'
import type { Untyped } from '../values.ts'

export interface DbosSide {
  readonly DBOS: Untyped
  /** Returns a function that starts `body` as a workflow, and returns its handle. */
  workflow(body: Body): (argument?: unknown, params?: object) => Promise<Untyped>
  /** Registers a queue, and returns its name. */
  queue(options: object): Promise<string>
}

type Body = (argument: Untyped) => Promise<unknown>

/** DBOS is one instance for each process, so all scenarios share it. */
export async function launchDbos(load: NodeJS.Require): Promise<DbosSide & AsyncDisposable> {
  const { DBOS } = load('@dbos-inc/dbos-sdk')
  const { url, drop } = await freshPeerDatabase()

  // Workflows must be registered before the launch, so one of them stands for all.
  const bodies: Body[] = []
  const registered = DBOS.registerWorkflow(
    async (index: number, argument: unknown) => bodies[index]?.(argument),
    { name: 'scenario' },
  )
  DBOS.setConfig({
    name: 'differential',
    systemDatabaseUrl: url,
    enablePatching: true,
    enableOTLP: false,
    runAdminServer: false,
    logger: SILENT,
  })
  await DBOS.launch()

  return {
    DBOS,
    workflow(body) {
      const index = bodies.push(body) - 1
      return (argument, params) => DBOS.startWorkflow(registered, params)(index, argument)
    },
    async queue(options) {
      return (await DBOS.registerQueue(randomUUID(), { minPollingIntervalMs: 100, ...options }))
        .name
    },
    async [Symbol.asyncDispose]() {
      await DBOS.shutdown()
      await drop()
    },
  }
}

const SILENT = { debug() {}, info() {}, warn() {}, error() {} }
