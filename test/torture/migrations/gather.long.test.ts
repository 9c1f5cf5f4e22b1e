import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import * as current from 'millrace'
import { collect } from '../../support/collect.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import {
  child,
  childrenOf,
  endOf,
  fail,
  flow,
  startFlow,
  workOn,
  workOnChildren,
} from '../../workflows/flows.ts'
import type { FlowHandler } from '../../workflows/flows.ts'
import { builtVersion, NO_HISTORY, versionAt } from './earlier-version.ts'

const RELEASE_BEFORE_GATHER = 'f8812e12405e21198824a0227418d74856d33ed0'

const gatherAndJoin: FlowHandler = async (run) => {
  const results = await run.gather(child, [3, 2, 1])
  return run.step('join', () => collect(results))
}

function loadRelease(): typeof current {
  const release = versionAt(RELEASE_BEFORE_GATHER)
  if (release === undefined) throw new Error(NO_HISTORY)
  return createRequire(join(builtVersion(release), 'package.json'))('millrace')
}

test.each([
  { refunds: false, end: [1, 2], runs: [1, 2, 2] },
  { refunds: true, end: expect.stringContaining('dead: GiveUp'), runs: [1, 2] },
])(
  'a retry by filter in 0.6.0 repeats a dead child unless it was refunded: $refunds',
  async ({ refunds, end, runs }) => {
    const { open } = loadRelease()
    await using t = await setup()
    await using old = await open(t.url, { schema: t.schema, logger: false })
    const ran: number[] = []
    await workOnChildren(t.mill, (number, run) => {
      ran.push(number)
      return number === 2 && run.number === 1 ? fail(new current.GiveUp('torn')) : number
    })
    const id = await startFlow(t.mill, async (run) => {
      try {
        const results = await run.gather(child, [1, 2])
        return await run.step('join', () => collect(results))
      } catch (error) {
        if (refunds) await run.step('refund', () => undefined)
        throw error
      }
    })
    await endOf(t, id)

    const { skipped = 0 } = await old.jobs.retry({ kind: 'child' }, { dryRun: true })
    expect(skipped).toBe(refunds ? 1 : 0)
    for (const filter of [{ kind: 'flow' }, { queue: 'default' }]) {
      await old.jobs.retry(filter)
      expect(await endOf(t, id)).toEqual(end)
    }
    expect(ran.toSorted((a, b) => a - b)).toEqual(runs)
  },
)

test.each([
  { isDeleted: false, end: [30, 20, 10] },
  { isDeleted: true, end: expect.stringContaining('was deleted with its job') },
])(
  'children of a 0.6.0 worker are read from their records (deleted: $isDeleted)',
  async ({ isDeleted, end }) => {
    const release = loadRelease()
    await using t = await setup()
    await using old = await release.open(t.url, { schema: t.schema, logger: false })
    const oldChild = release.defineJob('child', {
      input: release.typed<number>(),
      result: release.typed<number>(),
    })
    const parent = await workOn(t.mill, gatherAndJoin)
    const { id } = await t.mill.enqueue(flow)
    // No current worker runs while the children do, because its scan could report them with a copy.
    const children = await childrenOf(t.sql, id, 3)
    await parent.stop()
    await old
      .worker()
      .handle(oldChild, (number) => number * 10)
      .start()
    await until(
      async () => (await t.sql.query('select from children where outcome is null')).rowCount === 0,
    )
    if (isDeleted) await old.jobs.remove(children)
    await workOn(t.mill, gatherAndJoin)

    expect(await endOf(t, id)).toEqual(end)
  },
)
