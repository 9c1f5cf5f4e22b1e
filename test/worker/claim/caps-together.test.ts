import { expect, test } from 'vitest'
import { instantText } from '../../../src/core/time/instant-text.ts'
import { defineJob, typed } from '../../../src/index.ts'
import type { Priority } from '../../../src/index.ts'
import { claimJobsWithinCaps } from '../../../src/worker/claim/send/claim-statements.ts'
import { createScanPositions } from '../../../src/worker/claim/plan/scan-positions.ts'
import { kindSetsOf, planClaim } from '../../../src/worker/claim/plan/probes.ts'
import type { ProbeSpace, Room } from '../../../src/worker/claim/plan/probes.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import {
  claimedRows,
  defaultParams,
  initialDefaults,
} from '../../../src/worker/claim/send/claim-response.ts'
import { inOrder } from '../../../src/worker/claim/plan/queue-turns.ts'
import { recordScan } from '../../../src/worker/claim/plan/scan-progress.ts'
import { probeParams } from '../../../src/worker/claim/send/due-rows.ts'

const light = defineJob('light', { input: typed<string>() })
const heavy = defineJob('heavy', { input: typed<string>() })

// Jobs that have been due for this long are no longer near the position of a scan that found
// nothing.
const LATER = NOON + 10_000

/** A worker's claims, one by one: `two` has room for one run, `heavy` for one in total. */
async function claims(
  bench: ManualSetup,
): Promise<AsyncDisposable & { claim(room: Room, limit: number): Promise<readonly string[]> }> {
  const here = await executorOn(bench)
  const known = createScanPositions()
  const space: ProbeSpace = {
    queues: ['two', 'one'],
    queueCaps: new Map([['two', 1]]),
    kindSets: kindSetsOf([
      { name: 'light', concurrency: null },
      { name: 'heavy', concurrency: 1 },
    ]),
  }
  async function claim(slots: Room, limit: number): Promise<readonly string[]> {
    const plan = planClaim(space, { slots, positions: known, limit })
    const defaults = initialDefaults(space)
    const [response] = await here.lane('claim').run(claimJobsWithinCaps, {
      ...probeParams(plan.rows),
      most: limit,
      worker: 'me',
      now: instantText(LATER),
      claim: 1,
      idle: 0,
      due_before: instantText(LATER),
      ...defaultParams(defaults),
    })
    const jobs = inOrder(claimedRows(response, { claim: 1, defaults, now: LATER }), plan)
    recordScan(plan, jobs, { space, positions: known, now: LATER, limit })
    return jobs.map(({ decoded }) => String(decoded))
  }
  return { claim, [Symbol.asyncDispose]: here.close }
}

function room({ two, heavy: ofHeavy }: { two: number; heavy: number }): Room {
  return {
    freeOfQueue: (queue) => (queue === 'two' ? two : 3),
    freeOfKind: (kind) => (kind === 'heavy' ? ofHeavy : 3),
  }
}

async function fill(
  { mill }: ManualSetup,
  jobs: readonly (readonly [kind: typeof light | typeof heavy, queue: string, Priority])[],
): Promise<void> {
  for (const [kind, queue, priority] of jobs) {
    await mill.enqueue(kind, `${queue}/${priority}`, {
      queue,
      priority,
      at: new Date(NOON - 1_000),
    })
  }
}

test('a queue at its cap takes no slot from another queue', async () => {
  await using bench = await manualSetup()
  await using worker = await claims(bench)
  await fill(bench, [
    [light, 'two', 2],
    [light, 'two', 5],
    [light, 'one', 5],
    [light, 'one', 8],
  ])
  expect(await worker.claim(room({ two: 1, heavy: 1 }), 3)).toEqual(['two/2', 'one/5', 'one/8'])
})

test('the next claim finds jobs of a capped kind in another queue when the first queue is full', async () => {
  await using bench = await manualSetup()
  await using worker = await claims(bench)
  await fill(bench, [
    [light, 'two', 2],
    [heavy, 'two', 5],
    [heavy, 'one', 8],
  ])
  expect(await worker.claim(room({ two: 1, heavy: 1 }), 3)).toEqual(['two/2'])
  expect(await worker.claim(room({ two: 0, heavy: 1 }), 2)).toEqual(['one/8'])
})
