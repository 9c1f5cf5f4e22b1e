import { startServer } from '../../support/postgres-server.ts'
import type { TestServer } from '../../support/postgres-server.ts'
import { NO_HISTORY, olderReleases, previousRelease, thisVersion } from './earlier-version.ts'
import { formatUnderLoad, isClean, rolloutText } from './report.ts'
import { rollOutAndBack, stopAndUpgrade, WORKLOADS } from './rollout.ts'
import type { RolloutOptions } from './rollout.ts'
import { migrateUnderLoad } from './under-load.ts'
import type { UnderLoadOptions } from './under-load.ts'

/** From the previous release to this version. Returns whether it passed. */
export async function migrationsUnderLoad(
  options: Omit<UnderLoadOptions, 'from' | 'to'>,
  print: (line: string) => void,
): Promise<boolean> {
  const from = previousRelease()
  if (from === undefined) throw new Error(NO_HISTORY)
  const server = await startDurableServer()
  try {
    const url = await server.createDatabase(`from_${from.newest}`)
    const report = await migrateUnderLoad(url, { ...options, from, to: thisVersion() })
    print(formatUnderLoad(from, report))
    return isClean(report)
  } finally {
    await server.close()
  }
}

/** From each release to this version, and back to the previous one, with each workload. Returns whether all passed. */
export async function rollouts(
  options: Pick<RolloutOptions, 'seed' | 'jobs'>,
  print: (line: string) => void,
): Promise<boolean> {
  const previous = previousRelease()
  if (previous === undefined) throw new Error(NO_HISTORY)
  const server = await startDurableServer()
  try {
    let hasPassed = true
    for (const from of [...olderReleases(), previous]) {
      const upgrade = from === previous ? rollOutAndBack : stopAndUpgrade
      for (const [name, createWorkload] of WORKLOADS) {
        const url = await server.createDatabase(`${name}_${from.commit.slice(0, 12)}`)
        const report = await upgrade(url, { ...options, from, createWorkload })
        print(rolloutText(`${name} from version ${from.newest}`, report))
        hasPassed &&= report.violations.length === 0
      }
    }
    return hasPassed
  } finally {
    await server.close()
  }
}

/** With fsync, as in production, and with enough connections for the processes of two versions. */
export function startDurableServer(): Promise<TestServer> {
  return startServer({ settings: { fsync: 'on', max_connections: '200' } })
}
