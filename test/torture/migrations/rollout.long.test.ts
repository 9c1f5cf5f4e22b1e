import { expect, test } from 'vitest'
import { NO_HISTORY, olderReleases, previousRelease } from './earlier-version.ts'
import { rollOutAndBack, stopAndUpgrade, WORKLOADS } from './rollout.ts'
import { startDurableServer } from './scenario.ts'
import { isShortRun } from '../../support/short-run.ts'

const workloads = [...WORKLOADS].map(([name, createWorkload]) => ({ name, createWorkload }))
const older = olderReleases()

// A short run and the first release get only the widest workload. The torture scenario runs all.
const rollouts = workloads.filter(({ name }) => name === 'mixed' || !isShortRun)
const upgrades = (isShortRun ? older.slice(-1) : older).flatMap((from, index) =>
  rollouts.filter(({ name }) => name === 'mixed' || index > 0).map((each) => ({ ...each, from })),
)

test.for(rollouts)(
  'an upgrade from the previous release and a rollback lose and double nothing: $name',
  async ({ name, createWorkload }, { skip, onTestFinished }) => {
    const from = previousRelease()
    if (from === undefined) return skip(NO_HISTORY)
    const server = await startDurableServer()
    onTestFinished(() => server.close())
    const url = await server.createDatabase(name)

    const report = await rollOutAndBack(url, { from, createWorkload, seed: 1, jobs: 30 })

    expect(report.violations).toEqual([])
  },
)

test.for(upgrades)(
  'the release with migration $from.newest must stop first, and its data then migrates whole: $name',
  async ({ name, createWorkload, from }, { onTestFinished }) => {
    const server = await startDurableServer()
    onTestFinished(() => server.close())
    const url = await server.createDatabase(name)

    const report = await stopAndUpgrade(url, { from, createWorkload, seed: 1, jobs: 30 })

    expect(report.violations).toEqual([])
  },
)
