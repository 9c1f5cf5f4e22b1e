// @module-tag slow
import { setImmediate as nextTick } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { defineStream, typed } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { freshMember, setupFleet } from './setup.ts'
import { fill, stoppedClock, task } from './worker-setup.ts'

const names = Array.from({ length: 8 }, (_, index) => `tenant ${index}`)
const orders = defineStream('orders', { data: typed<number>() })

async function freshMembers(): Promise<Record<string, Awaited<ReturnType<typeof freshMember>>>> {
  const entries = []
  for (const name of names) entries.push([name, await freshMember()] as const)
  return Object.fromEntries(entries)
}

test.each([{}, { ahead: 0 }, { queues: { default: 3 } }])(
  'more busy members than turns run each job once, within the slots and without a poll: %j',
  async (options) => {
    const fleet = await setupFleet({ members: await freshMembers() }, stoppedClock())
    for (const name of names) await fill(fleet, name, 30)
    const ids: string[] = []
    let peak = 0
    const worker = fleet.worker({ concurrency: 9, ...options })
    worker.handle(task, async (_, run) => {
      peak = Math.max(peak, worker.running.length)
      await nextTick()
      ids.push(run.id)
    })
    await worker.start()
    await until(() => new Set(ids).size === 240)
    expect(ids).toHaveLength(240)
    expect(peak).toBeLessThanOrEqual(9)
  },
)

test("a ninth member's consumer waits and can be stopped, while its handlers open transactions", async () => {
  const ninth = await freshMember()
  const fleet = await setupFleet({ members: { ...(await freshMembers()), ninth } }, stoppedClock())
  using inside = gate()
  const stop = new AbortController()
  async function consume(name: string): Promise<void> {
    const mill = await fleet.get(name)
    await mill.publish(orders, 1)
    await mill.consume(orders, { as: 'totals', signal: stop.signal }, () => inside.enter(name))
  }
  const first = names.map(consume)
  await until(() => inside.now === 8)
  using statements = watchStatements(ninth.schema)
  const last = consume('ninth')
  await until(() => statements.count('read_events') > 0)
  await fill(fleet, 'ninth', 1)
  await fleet
    .worker()
    .handle(task, (_, run) => run.transaction(() => inside.enter('handler')))
    .start()
  await until(() => inside.names.includes('handler'))
  stop.abort()
  await last
  expect(inside.names).not.toContain('ninth')
  inside.open()
  await Promise.all(first)
})
