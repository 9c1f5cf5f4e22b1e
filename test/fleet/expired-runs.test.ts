import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { freshMember, setupFleet } from './setup.ts'
import { fill, holdRuns, stoppedClock } from './worker-setup.ts'

const task = defineJob('task', { lease: '6s' })

for (const { unit, size } of [
  { unit: 'runs', size: 1 },
  { unit: 'batches', size: 3 },
]) {
  test(
    `${unit} whose leases have expired give their slots to other members, once`,
    slowUnless(unit === 'runs'),
    async () => {
      const members = { acme: await freshMember(), globex: await freshMember() }
      const clock = stoppedClock()
      const fleet = await setupFleet({ members }, clock)
      const [stalled, healthy] = [holdRuns(), holdRuns()]
      const handler = (input: unknown, context: { readonly member?: string }) =>
        (context.member === 'acme' ? stalled : healthy).handler(input, context)
      const worker = fleet.worker({ concurrency: 2, ahead: 0 })
      if (size === 1) worker.handle(task, handler)
      else worker.handleMany(task, handler, { size, within: 0 })
      await fill(fleet, 'acme', 2 * size, task)
      await worker.start()
      await stalled.untilStarted(2)

      // Renewals skip locked leases.
      const locker = new Client(members.acme.database)
      await locker.connect()
      onTestFinished(() => locker.end())
      await locker.query(`begin; select from ${members.acme.schema}.leases for update`)
      await fill(fleet, 'globex', 6 * size, task)
      const start = clock.now()
      await until(() => {
        clock.advance(200)
        return healthy.started.length === 2
      })
      expect(clock.now() - start).toBeGreaterThan(5_000)

      await locker.query('rollback')
      stalled.endAll()
      const acme = await fleet.get('acme')
      await until(async () => (await acme.jobs.count({ state: 'completed' })).value === 2 * size)
      for (let count = 3; count <= 6; count += 1) {
        expect(worker.running).toHaveLength(2 * size)
        healthy.endOne()
        await healthy.untilStarted(count)
      }
    },
  )
}
