import { expect, test } from 'vitest'
import { firstRelease, lastRelease, NO_HISTORY } from './earlier-version.ts'
import { rollOutAndBack, WORKLOADS } from './rollout.ts'
import { startDurableServer } from './scenario.ts'
import { isShortRun } from '../../support/short-run.ts'

const workloads = [...WORKLOADS].map(([name, createWorkload]) => ({ name, createWorkload }))

// The first release gets only the widest workload here. The torture scenario runs all of them.
test.for([
  ...workloads.map((each) => ({ ...each, release: 'last', from: lastRelease() })),
  ...workloads
    .filter(({ name }) => name === 'mixed' && !isShortRun)
    .map((each) => ({ ...each, release: 'first', from: firstRelease() })),
])(
  'an upgrade from the $release release and a rollback lose and double nothing: $name',
  async ({ name, createWorkload, from }, { skip, onTestFinished }) => {
    if (from === undefined) return skip(NO_HISTORY)
    const server = await startDurableServer()
    onTestFinished(() => server.close())
    const url = await server.createDatabase(name)

    const report = await rollOutAndBack(url, { from, createWorkload, seed: 1, jobs: 30 })

    expect(report.violations).toEqual([])
  },
)
