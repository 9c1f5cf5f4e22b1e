import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { smallRole } from '../support/small-role.ts'
import { jobsLive } from './life-of-jobs.ts'
import { keysLive } from './life-of-keys.ts'
import { locksLive } from './life-of-locks.ts'
import { outboxLives } from './life-of-an-outbox.ts'
import { schedulesLive } from './life-of-schedules.ts'
import { streamsLive } from './life-of-streams.ts'
import { serverPlace } from './server-place.ts'

test.each([jobsLive, keysLive, schedulesLive, outboxLives, streamsLive, locksLive])(
  'every feature works for a role with two connections: %o',
  async (lives) => {
    await using bench = await setup()
    await using role = await smallRole(bench, 2)
    const { schema, url } = bench
    // The application has connections of its own.
    const { transaction } = serverPlace({ url, schema })
    const place = { ...serverPlace({ url: role.url, direct: url, schema }), transaction }
    const mill = await place.open()
    try {
      await lives(mill, place)
    } finally {
      await mill.close()
    }
    expect.assertions(0)
  },
)
