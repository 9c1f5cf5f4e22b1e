import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'millrace'
import type { Mill } from 'millrace'
import { onTestFinished } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { readJobEnds, readLeases, startLeaseLog } from '../limits/evidence.ts'
import { readExecutions } from '../limits/execution-log.ts'
import type { History } from '../limits/history.ts'
import { startProcess } from '../process.ts'
import type { TortureProcess } from '../process.ts'
import { builtVersion } from './earlier-version.ts'
import type { EarlierVersion } from './earlier-version.ts'
import type { GroupedWorkerSettings } from './grouped-worker-process.ts'
import { migrateFirst } from './under-load.ts'

/** Tables that an earlier release created and this version migrated, with workers of both. */
export interface GroupedDeployment {
  readonly url: string
  /** A client of this version. */
  readonly mill: Mill
  startOld(queues?: GroupedWorkerSettings['queues']): Promise<TortureProcess>
  startNew(): Promise<TortureProcess>
  untilDrained(): Promise<void>
  /** Without limits: the test knows since when they apply. */
  history(acknowledged: readonly string[]): Promise<History>
}

const UNFINISHED = `select from millrace.all_jobs where state in ('pending', 'running') limit 1`

/** It ends with the test. */
export async function createGroupedDeployment(from: EarlierVersion): Promise<GroupedDeployment> {
  const release = builtVersion(from)
  const database = await freshDatabase()
  const { url } = database
  const logs = mkdtempSync(join(tmpdir(), 'millrace-grouped-'))
  const workers: TortureProcess[] = []
  let logCount = 0
  await migrateFirst(url, release, from.newest)
  const mill = await open(url, { migrate: 'auto', logger: false })
  onTestFinished(async () => {
    await Promise.all([mill.close(), ...workers.map((worker) => worker.kill())])
    rmSync(logs, { recursive: true, force: true })
    await database[Symbol.asyncDispose]()
  })
  await startLeaseLog(url)

  async function start(
    folder: string | undefined,
    queues: GroupedWorkerSettings['queues'],
  ): Promise<TortureProcess> {
    const log = join(logs, `${(logCount += 1)}.log`)
    const settings: GroupedWorkerSettings = { url, log, queues, hasGroups: folder === undefined }
    const worker = await startProcess('migrations/grouped-worker-process.ts', settings, { folder })
    workers.push(worker)
    return worker
  }

  return {
    url,
    mill,
    startOld: (queues = 'all') => start(release, queues),
    startNew: () => start(undefined, ['sync']),
    async untilDrained() {
      await until(async () => (await runSql(url, UNFINISHED)).length === 0, {
        ms: 120_000,
        every: 100,
      })
    },
    history: async (acknowledged) => ({
      leases: await readLeases(url),
      executions: workers.flatMap(({ log }) => readExecutions(log)),
      jobs: await readJobEnds(url, acknowledged),
      concurrencies: [],
      rates: [],
      pauses: [],
      freezes: [],
      noticeMs: 0,
    }),
  }
}
