import { expect, test } from 'vitest'
import { createId } from '../../../src/core/id.ts'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { createEndNotices } from '../../../src/worker/settle/end-notices.ts'
import type { EndNotices } from '../../../src/worker/settle/end-notices.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup, NOON } from '../../support/mill.ts'

const HOUR = 3_600_000

/** Records the notifications that are sent on the lane. */
function createFixture(lane: Lane): {
  readonly waits: EndNotices
  readonly sent: string[]
  readonly clock: ReturnType<typeof createManualClock>
} {
  const clock = createManualClock(NOON)
  const sent: string[] = []
  const recordingLane: Lane = {
    ...lane,
    run(statement, params) {
      const { ids } = params
      if (typeof ids === 'string') sent.push(ids)
      return lane.run(statement, params)
    },
  }
  const waits = createEndNotices({
    clock,
    lane: () => recordingLane,
    onFailure: (error) => {
      throw error
    },
  })
  return { waits, sent, clock }
}

test('a worker announces only the ends of jobs that a client waits for, those of one moment in one statement', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const { waits, sent } = createFixture(statements.lane('announce'))
  const [first, second, third] = [createId(NOON), createId(NOON), createId(NOON)]
  waits.onHint({ type: 'wait', id: first })
  waits.onHint({ type: 'wait', id: second })
  waits.onHint({ type: 'wait', id: 'no id, "}' })
  waits.settled(first)
  waits.settled(third)
  waits.settled(second)
  waits.settled('no id, "}')
  await waits.idle()
  expect(sent).toEqual([`{${first},${second}}`])
})

test('a worker remembers the newest 10 000 waits, for an hour', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const { waits, sent, clock } = createFixture(statements.lane('announce'))
  const ids = Array.from({ length: 10_001 }, () => createId(NOON))
  for (const id of ids) waits.onHint({ type: 'wait', id })
  const [oldest = '', second = ''] = ids
  waits.settled(oldest)
  await waits.idle()
  expect(sent).toEqual([])
  waits.settled(second)
  await waits.idle()
  expect(sent).toEqual([`{${second}}`])
  clock.advance(HOUR + 1)
  waits.settled(ids.at(-1) ?? '')
  await waits.idle()
  expect(sent).toHaveLength(1)
})
