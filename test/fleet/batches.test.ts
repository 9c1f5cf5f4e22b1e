import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import type { Fleet } from '../../src/index.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { freshMember, setupFleet } from './setup.ts'
import { fill, holdRuns, stoppedClock, task } from './worker-setup.ts'

const mail = defineJob('mail')

async function untilClaimed(fleet: Fleet, member: string): Promise<void> {
  const mill = await fleet.get(member)
  const { id } = await mill.enqueue(mail)
  await until(async () => (await mill.jobs.get(id))?.state !== 'pending')
}

test("batches that wait for jobs keep only half of the slots from another member's job", async () => {
  const members = { a: await freshMember(), b: await freshMember(), c: await freshMember() }
  const fleet = await setupFleet({ members }, stoppedClock())
  const runs = holdRuns()
  runs.endAll()
  await fleet
    .worker({ concurrency: 2 })
    .handleMany(mail, runs.handler, { size: 10, within: '1m' })
    .handle(task, runs.handler)
    .start()
  await untilClaimed(fleet, 'a')
  await untilClaimed(fleet, 'b')
  await fill(fleet, 'c', 1)
  await runs.untilStarted(2)
  expect(runs.started.map(String).toSorted()).toEqual([expect.stringMatching(/a|b/), 'c'])
})

for (const { cap, concurrency, max } of [
  { cap: 'handler', concurrency: 1, max: 10 },
  { cap: 'queue', concurrency: 10, max: 2 },
]) {
  test(
    `the waits of batches do not add up while members wait for the cap of a ${cap}`,
    slowUnless(cap === 'handler'),
    async () => {
      const members = {
        a: await freshMember(),
        b: await freshMember(),
        c: await freshMember(),
        d: await freshMember(),
      }
      const clock = stoppedClock()
      const fleet = await setupFleet({ members }, clock)
      const runs = holdRuns()
      const worker = fleet
        .worker({ queues: { default: max } })
        .handleMany(mail, runs.handler, { size: 10, concurrency, within: '20s' })
      for (const name of Object.keys(members)) await fill(fleet, name, 1, mail)
      // They have waited for long enough, so only batches that nobody waits for may wait again.
      clock.advance(20_000)
      runs.endAll()
      await worker.start()
      await expect
        .poll(() => runs.started.length)
        .toBeGreaterThanOrEqual(4 - Math.min(concurrency, max))
    },
  )
}

test("a new job still waits for others while another member waits for its handler's cap", async () => {
  const fleet = await setupFleet({}, stoppedClock())
  const sizes: number[] = []
  const runs = holdRuns()
  await fleet
    .worker()
    .handleMany(mail, (jobs) => void sizes.push(jobs.length), {
      size: 2,
      within: '1m',
      concurrency: 1,
    })
    .handle(task, runs.handler)
    .start()
  await untilClaimed(fleet, 'acme')
  await fill(fleet, 'globex', 1, mail)
  await fill(fleet, 'globex', 1)
  await runs.untilStarted(1)
  await fill(fleet, 'acme', 1, mail)
  await expect.poll(() => sizes).toEqual([2])
})
