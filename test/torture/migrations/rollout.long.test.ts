import { expect, test } from 'vitest'
import { NO_HISTORY, releases, thisVersion } from './earlier-version.ts'
import { rollOutAndBack, WORKLOADS } from './rollout.ts'
import { startDurableServer } from './scenario.ts'
import { isShortRun } from '../../support/short-run.ts'

const workloads = [...WORKLOADS].map(([name, createWorkload]) => ({ name, createWorkload }))

const all = releases()
const { newest } = thisVersion()
// Undefined without history, so that the test is reported as skipped.
const lastToMigrate = all.findLast((release) => release.newest < newest)
const versions = isShortRun || all.length === 0 ? [lastToMigrate] : all

// A short run and the first release get only the widest workload. The torture scenario runs all.
const rollouts = versions.flatMap((from, index) =>
  workloads
    .filter(({ name }) => name === 'mixed' || (!isShortRun && index > 0))
    .map((workload) => ({ ...workload, from })),
)

test.for(rollouts)(
  'an upgrade from the release with migration $from.newest and a rollback lose and double nothing: $name',
  async ({ name, createWorkload, from }, { skip, onTestFinished }) => {
    if (from === undefined) return skip(NO_HISTORY)
    const server = await startDurableServer()
    onTestFinished(() => server.close())
    const url = await server.createDatabase(name)

    const report = await rollOutAndBack(url, { from, createWorkload, seed: 1, jobs: 30 })

    expect(report.violations).toEqual([])
  },
)
