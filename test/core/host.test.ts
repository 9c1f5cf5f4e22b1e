import os from 'node:os'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { createDatabaseClock } from '../../src/core/time/clock.ts'
import { defineJob } from '../../src/index.ts'
import { setup } from '../support/mill.ts'

const HOUR_MS = 3_600_000

afterEach(() => void vi.restoreAllMocks())

test('jobs and locks work where the uptime and the name of the host are denied', async () => {
  for (const name of ['uptime', 'hostname'] as const) {
    vi.spyOn(os, name).mockImplementation(() => {
      throw new Error('EPERM')
    })
  }
  await using t = await setup()
  const mail = defineJob('mail')
  const { id } = await t.mill.enqueue(mail)
  await t.mill
    .worker()
    .handle(mail, () => {})
    .start()
  expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
  const locks = await t.mill.withLock('a', { ttl: '1m' }, () => t.mill.locks.list())
  expect(locks).toMatchObject([{ owner: `unknown:${process.pid}` }])
})

test.each([
  { sleptHours: 1, doubtedHours: 0 },
  { sleptHours: 0, doubtedHours: 1 },
])(
  'after a sleep of $sleptHours hours, a new clock doubts $doubtedHours of the hour that the server has gained',
  ({ sleptHours, doubtedHours }) => {
    const uptime = os.uptime() + sleptHours * 3_600
    vi.spyOn(os, 'uptime').mockReturnValue(uptime)
    const clock = createDatabaseClock()
    onTestFinished(clock.close)
    const at = clock.monotonic()
    clock.observe({ sentAt: at, receivedAt: at, databaseTime: Date.now() + HOUR_MS })
    expect(clock.aheadMs / HOUR_MS).toBeCloseTo(doubtedHours, 1)
  },
)
