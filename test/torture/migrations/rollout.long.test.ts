import { expect, test } from 'vitest'
import { lastRelease, NO_HISTORY } from './earlier-version.ts'
import { rollOutAndBack, WORKLOADS } from './rollout.ts'
import { startDurableServer } from './scenario.ts'

const from = lastRelease()

test.for([...WORKLOADS])(
  'an upgrade from the last release and a rollback lose and double nothing: %s',
  async ([name, createWorkload], { skip, onTestFinished }) => {
    if (from === undefined) return skip(NO_HISTORY)
    const server = await startDurableServer()
    onTestFinished(() => server.close())
    const url = await server.createDatabase(name)

    const report = await rollOutAndBack(url, { from, createWorkload, seed: 1, jobs: 30 })

    expect(report.violations).toEqual([])
  },
)
