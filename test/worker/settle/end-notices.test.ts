import { expect, test } from 'vitest'
import { makeId } from '../../../src/core/id.ts'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { createEndNotices } from '../../../src/worker/settle/end-notices.ts'
import type { EndNotices } from '../../../src/worker/settle/end-notices.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup, NOON } from '../../support/mill.ts'

const HOUR = 3_600_000

/** The notifications that the lane was given. */
function hearing(lane: Lane): {
  readonly waits: EndNotices
  readonly said: string[]
  readonly clock: ReturnType<typeof createManualClock>
} {
  const clock = createManualClock(NOON)
  const said: string[] = []
  const heard: Lane = {
    ...lane,
    run(statement, params) {
      said.push(String(params['ids']))
      return lane.run(statement, params)
    },
  }
  const waits = createEndNotices({
    clock,
    lane: () => heard,
    onFailure: (error) => {
      throw error
    },
  })
  return { waits, said, clock }
}

test('a worker announces only the ends of jobs that a client waits for, those of one moment in one statement', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const { waits, said } = hearing(statements.lane('announce'))
  const [first, second, third] = [makeId(NOON), makeId(NOON), makeId(NOON)]
  waits.onHint({ type: 'wait', id: first })
  waits.onHint({ type: 'wait', id: second })
  waits.onHint({ type: 'wait', id: 'no id, "}' })
  waits.settled(first)
  waits.settled(third)
  waits.settled(second)
  waits.settled('no id, "}')
  await waits.idle()
  expect(said).toEqual([`{${first},${second}}`])
})

test('a worker remembers the newest 10 000 waits, for an hour', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const { waits, said, clock } = hearing(statements.lane('announce'))
  const ids = Array.from({ length: 10_001 }, () => makeId(NOON))
  for (const id of ids) waits.onHint({ type: 'wait', id })
  const [oldest = '', second = ''] = ids
  waits.settled(oldest)
  await waits.idle()
  expect(said).toEqual([])
  waits.settled(second)
  await waits.idle()
  expect(said).toEqual([`{${second}}`])
  clock.advance(HOUR + 1)
  waits.settled(ids.at(-1) ?? '')
  await waits.idle()
  expect(said).toHaveLength(1)
})
