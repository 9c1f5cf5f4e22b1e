import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { ClosedError, defineJob, defineStream, InvalidOptionError, typed } from 'millrace'
import type { FleetMembers, Mill } from 'millrace'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { NOON } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { warningsInto } from '../support/warnings.ts'
import { freshMember, setupFleet } from './setup.ts'

test(
  'a member that is added later gets its schedule and consumer',
  { tags: ['slow'] },
  async () => {
    const report = defineJob('report', { input: typed<string>() })
    const reports = defineStream('reports', { data: typed<string>() })
    const [acme, globex] = [await freshMember(), await freshMember()]
    let members: FleetMembers = { acme }
    const fleet = await setupFleet({ members: () => members })
    const seen = new Set<string>()
    const ended: string[] = []
    fleet.onOpen(async (mill, name) => {
      await mill.schedule('report', { every: '1s', kind: report, input: name, overlap: 'allow' })
      await mill.consume(reports, { as: 'mailer' }, async (events) => {
        for (const { data } of events) seen.add(`${name} ${data}`)
      })
      ended.push(name)
    })
    await fleet
      .worker()
      .handle(report, async (input, run) => {
        await (await fleet.get(run.member)).publish(reports, input)
      })
      .start()
    members = { acme, globex }
    await fleet.refresh()
    await expect.poll(() => [...seen].toSorted()).toEqual(['acme acme', 'globex globex'])
    members = { acme }
    await fleet.refresh()
    await expect.poll(() => ended).toEqual(['globex'])
  },
)

test('a callback is retried until it succeeds or its client closes', async () => {
  const clock = createManualClock(NOON)
  const warnings: string[] = []
  const members = { acme: await freshMember() }
  const fleet = await setupFleet({ members, logger: warningsInto(warnings) }, clock)
  const first = await fleet.get('acme')
  const callback = vi.fn<(mill: Mill) => Promise<void>>().mockRejectedValue(new Error('not yet'))
  async function callsAfter(ms: number): Promise<number> {
    await nextTurn()
    clock.advance(ms)
    await nextTurn()
    return callback.mock.calls.length
  }
  fleet.onOpen(callback)
  expect(await callsAfter(4_999)).toBe(1)
  expect(await callsAfter(1)).toBe(2)
  expect(warnings.filter((text) => text.includes('failed for member "acme"'))).toHaveLength(1)

  callback.mockResolvedValue()
  await first.close()
  await until(() => callback.mock.calls.length === 3)
  expect(callback.mock.lastCall?.[0]).toBe(await fleet.get('acme'))
  expect(await callsAfter(5_000)).toBe(3)

  fleet.onOpen(callback.mockRejectedValue(new Error('again')))
  expect(await callsAfter(0)).toBe(4)
  expect(() => fleet.onOpen(Object('text'))).toThrow(InvalidOptionError)
  await fleet.close()
  expect(clock.timers).toBe(0)
  expect(() => fleet.onOpen(callback)).toThrow(ClosedError)
})
