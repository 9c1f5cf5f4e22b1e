import { expect, test } from 'vitest'
import {
  defineJob,
  defineOutbox,
  InvalidOptionError,
  typed,
  UnknownKindError,
} from '../../src/index.ts'
import type { FleetMember } from '../../src/index.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { warningsInto } from '../support/warnings.ts'
import { freshMember, setupFleet } from './setup.ts'
import { fill, holdRuns, stoppedClock, task } from './worker-setup.ts'

const nothing = (): void => undefined

test('bad options and handlers are refused at once, also without a member', async () => {
  const messages: string[] = []
  const fleet = await setupFleet({ members: () => ({}), logger: warningsInto(messages) })
  expect(() => fleet.worker({ concurrency: 0 })).toThrow(InvalidOptionError)
  await expect(fleet.worker().start()).rejects.toThrow('add one with handle()')
  const worker = fleet.worker().handle(task, nothing, { concurrency: 11 })
  expect(() => worker.handle(task, nothing)).toThrow(UnknownKindError)
  expect(() => worker.set({ queues: [] })).toThrow(InvalidOptionError)
  await worker.run({ until: 'idle' })
  expect(messages).toEqual([expect.stringContaining('the limit of 11')])
})

test(
  'handlers, workflows, batches, deliveries and middleware learn their member',
  { tags: ['slow'] },
  async () => {
    const fleet = await setupFleet()
    const [parent, many] = [defineJob('parent'), defineJob('many')]
    const outbox = defineOutbox('out', { message: typed<number>() })
    const seen = new Set<string>()
    const note = (what: string, { member }: { member?: string }): void =>
      void seen.add(`${what} ${member}`)
    await fill(fleet, 'acme', 1, parent)
    await fill(fleet, 'globex', 2, many)
    await (await fleet.get('globex')).send(outbox, 1)
    await fleet
      .worker({
        concurrency: 1,
        middleware: [({ run }, next) => next().then(() => note('middleware', run))],
      })
      .handle(parent, async (_, run) => {
        await run.call(task, undefined)
        note('parent', run)
      })
      .handleMany(many, (_, batch) => note('batch', batch), { size: 5, within: '1m' })
      .handle(task, (_, run) => note('child', run))
      .deliver(outbox, (_, delivery) => note('delivery', delivery))
      .run({ until: 'idle' })
    expect([...seen].toSorted()).toEqual([
      'batch globex',
      'child acme',
      'delivery globex',
      'middleware acme',
      'middleware globex',
      'parent acme',
    ])
  },
)

test(
  "until: 'idle' runs the jobs that handlers enqueue in other members",
  { tags: ['slow'] },
  async () => {
    const fleet = await setupFleet({ wake: 'poll' }, stoppedClock())
    let runs = 0
    await fill(fleet, 'acme', 1)
    const worker = fleet.worker().handle(task, async (_, { member }) => {
      runs += 1
      if (runs < 8) await fill(fleet, member === 'acme' ? 'globex' : 'acme', 1)
    })
    await worker.run({ until: 'idle' })
    expect(runs).toBe(8)
  },
)

test(
  "until: 'idle' serves the other members, and then rejects for one that is not migrated",
  { tags: ['slow'] },
  async () => {
    const acme = await freshMember()
    const fleet = await setupFleet({ members: { acme, empty: { ...acme, schema: 'missing' } } })
    let runs = 0
    await fill(fleet, 'acme', 3)
    const worker = fleet.worker().handle(task, () => void (runs += 1))
    await expect(worker.run({ until: 'idle' })).rejects.toThrow('migrate up')
    expect(runs).toBe(3)
  },
)

test(
  'a removed member keeps its slot during the grace period, and an added one gets it',
  { tags: ['slow'] },
  async () => {
    const clock = stoppedClock()
    const [acme, globex] = [await freshMember(), await freshMember()]
    let members: Record<string, FleetMember> = { acme }
    const fleet = await setupFleet({ members: () => members }, clock)
    const runs = holdRuns()
    const worker = fleet.worker({ concurrency: 1 }).handle(task, runs.handler)
    await worker.start()
    await fill(fleet, 'acme', 2)
    await runs.untilStarted(1)
    members = { globex }
    const refreshed = fleet.refresh()
    await until(() => fleet.list().some(({ name }) => name === 'globex'))
    await fill(fleet, 'globex', 1)
    expect(worker.running).toMatchObject([{ member: 'acme' }])
    runs.endAll()
    await Promise.all([refreshed, runs.untilStarted(2)])
    await fleet.close()
    expect(runs.started).toEqual(['acme', 'globex'])
  },
)

test(
  'a member whose worker cannot start is reported and tried again, while the others work',
  { tags: ['slow'] },
  async () => {
    const clock = stoppedClock()
    const [acme, globex] = [await freshMember(), await freshMember()]
    const messages: string[] = []
    const fleet = await setupFleet(
      { members: { acme, globex }, logger: warningsInto(messages) },
      clock,
    )
    const limited = defineJob('limited', { queue: 'api', limits: { concurrency: 1 } })
    const runs = holdRuns()
    runs.endAll()
    for (const name of ['acme', 'globex']) await fill(fleet, name, 1, limited)
    const { database, schema } = acme
    await runSql(
      database,
      `create function ${schema}.deny() returns trigger language plpgsql as 'begin raise insufficient_privilege; end';
     create trigger deny before insert on ${schema}.kind_publishers execute function ${schema}.deny()`,
    )
    await fleet.worker().handle(limited, runs.handler).start()
    await runs.untilStarted(1)
    await until(() => messages.some((text) => text.includes('member "acme" could not start')))
    await runSql(database, `drop function ${schema}.deny cascade`)
    await until(
      async () => (await runSql(database, `select from ${globex.schema}.finished`)).length,
    )
    clock.advance(30_000)
    await runs.untilStarted(2)
    expect(runs.started).toEqual(['globex', 'acme'])
  },
)

test('handlers of two members may both await a pause', { tags: ['slow'] }, async () => {
  const fleet = await setupFleet({}, stoppedClock())
  const runs = holdRuns()
  let paused = 0
  const worker = fleet.worker()
  worker.handle(task, async (input, run) => {
    await runs.handler(input, run)
    await worker.pause()
    paused += 1
  })
  for (const name of ['acme', 'globex']) await fill(fleet, name, 1)
  await worker.start()
  await runs.untilStarted(2)
  runs.endAll()
  await until(() => paused === 2)
  await fill(fleet, 'acme', 1)
  await worker.pause()
  expect(runs.started).toHaveLength(2)
  worker.resume()
  await until(() => paused === 3)
})

test(
  'one signal stops all members, and a second stop ends their grace period',
  { tags: ['slow'] },
  async () => {
    const fleet = await setupFleet({}, stoppedClock())
    const runs = holdRuns()
    const controller = new AbortController()
    for (const name of ['acme', 'globex']) await fill(fleet, name, 1)
    const worker = fleet.worker().handle(task, runs.handler)
    const ended = worker.run({ signal: controller.signal })
    await runs.untilStarted(2)
    controller.abort()
    expect(worker.running).toHaveLength(2)
    await Promise.all([worker.stop(), ended])
    runs.endAll()
    await fleet.worker().handle(task, runs.handler).run({ until: 'idle' })
    expect(runs.started).toHaveLength(4)
  },
)
