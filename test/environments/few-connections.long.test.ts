import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { createSmallRole } from '../support/small-role.ts'
import { checkJobs } from './features/jobs.ts'
import { checkKeys } from './features/keys.ts'
import { checkLocks } from './features/locks.ts'
import { checkOutbox } from './features/outbox.ts'
import { checkSchedules } from './features/schedules.ts'
import { checkStreams } from './features/streams.ts'
import { serverEnvironment } from './server-environment.ts'

test.each([checkJobs, checkKeys, checkSchedules, checkOutbox, checkStreams, checkLocks])(
  'every feature works for a role with two connections: %o',
  async (check) => {
    await using bench = await setup()
    await using role = await createSmallRole(bench, 2)
    const { schema, url } = bench
    // The application has connections of its own.
    const { transaction } = serverEnvironment({ url, schema })
    const environment = {
      ...serverEnvironment({ url: role.url, direct: url, schema }),
      transaction,
    }
    const mill = await environment.open()
    try {
      await check(mill, environment)
    } finally {
      await mill.close()
    }
    expect.assertions(0)
  },
)
