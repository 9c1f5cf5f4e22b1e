import { runSql } from '../../support/sql.ts'

/** The processes and the checks of one scenario. `folder` is the version of the package that a process runs. */
export interface Workload extends AsyncDisposable {
  startWorker(folder: string): Promise<WorkerProcess>
  startProducer(folder: string): Promise<ProducerProcess>
  /** Stops the client of the first version, if the workload enqueues with one in this process. */
  stopOwnClient?(): Promise<void>
  /** Stops the load, waits until all jobs have ended, and returns a sentence for each violation. */
  finish(): Promise<readonly string[]>
}

/** Takes the URL of a database that has the tables of the version in `folder`. */
export type CreateWorkload = (
  url: string,
  options: { readonly seed: number; readonly folder: string },
) => Promise<Workload>

export interface ProducerProcess {
  /** SIGTERM. */
  terminate(): Promise<void>
}

export interface WorkerProcess extends ProducerProcess {
  /** The worker's id. */
  readonly name: string
  /** Whether it has jobs that a stop would interrupt. */
  isBusy(): Promise<boolean>
  /** SIGKILL. */
  kill(): Promise<void>
}

export const TIMEOUT_MS = 120_000

export async function countLeases(url: string, worker: string): Promise<number> {
  return (await runSql(url, 'select from millrace.leases where worker = $1', [worker])).length
}
