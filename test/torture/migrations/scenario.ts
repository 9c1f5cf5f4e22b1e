import { startServer } from '../../support/postgres-server.ts'
import type { TestServer } from '../../support/postgres-server.ts'
import {
  earlierVersions,
  firstRelease,
  NO_HISTORY,
  releases,
  thisVersion,
} from './earlier-version.ts'
import { formatUnderLoad, isClean, rolloutText } from './report.ts'
import { rollOutAndBack, WORKLOADS } from './rollout.ts'
import type { RolloutOptions } from './rollout.ts'
import { opensOwnSchema, migrateUnderLoad } from './under-load.ts'
import type { UnderLoadOptions } from './under-load.ts'

/** From each earlier version to this one, each on a database of its own. Returns whether all passed. */
export async function migrationsUnderLoad(
  options: Omit<UnderLoadOptions, 'from' | 'to'>,
  print: (line: string) => void,
): Promise<boolean> {
  const versions = earlierVersions()
  if (versions.length === 0) throw new Error(NO_HISTORY)
  const server = await startDurableServer()
  try {
    let hasPassed = true
    for (const from of versions) {
      const url = await server.createDatabase(`from_${from.newest}`)
      if (!(await opensOwnSchema(url, from))) {
        print(
          `from version    ${from.newest}: commit ${from.commit.slice(0, 12)} refuses its own tables`,
        )
        continue
      }
      const report = await migrateUnderLoad(url, { ...options, from, to: thisVersion() })
      print(formatUnderLoad(from, report))
      hasPassed &&= isClean(report)
    }
    return hasPassed
  } finally {
    await server.close()
  }
}

/** From each release to this version and back, with each workload. Returns whether all passed. */
export async function rollouts(
  options: Pick<RolloutOptions, 'seed' | 'jobs'>,
  print: (line: string) => void,
): Promise<boolean> {
  if (firstRelease() === undefined) throw new Error(NO_HISTORY)
  const server = await startDurableServer()
  try {
    let hasPassed = true
    for (const from of releases()) {
      for (const [name, createWorkload] of WORKLOADS) {
        const url = await server.createDatabase(`${name}_${from.commit.slice(0, 12)}`)
        const report = await rollOutAndBack(url, { ...options, from, createWorkload })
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
