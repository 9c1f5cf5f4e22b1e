import { AsyncResource } from 'node:async_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineStream, open, typed } from '../../../src/index.ts'
import { crashDatabase, crashPoint, crashTest, fakeEffect } from '../../../src/testing/index.ts'
import type { CrashMill, CrashScenario, CrashTestOptions } from '../../../src/testing/index.ts'
import { createRole } from '../../support/roles.ts'
import { slowUnless } from '../../support/tags.ts'
import { job, mail, scenarioOf } from './scenario.ts'
import { useCrashServer } from './server.ts'

const SLOW = { tags: ['slow'] }
const server = useCrashServer()
const changes = defineStream('changes', { data: typed<number>() })
const ONE_CASE = { only: 'crash:job/start/1' }

function check(scenario: CrashScenario, options: CrashTestOptions = {}) {
  const { database } = server
  return crashTest(scenario, {
    database,
    faults: ['crash'],
    timeout: '1m',
    allow: ['connection-without-points'],
    ...options,
  })
}

async function fourJobs(mill: CrashMill): Promise<void> {
  const send = fakeEffect('send')
  for (const event of ['placed', 'paid', 'refunded', 'closed']) await mill.enqueue(mail, event)
  await mill.drain(
    defineHandlers().handle(mail, (event, run) =>
      send(event, event === 'refunded' ? {} : { idempotencyKey: run.id }),
    ),
  )
  expect(send.applied).toHaveLength(4)
}

describe('sampling', () => {
  test('by default, a bug in the third of four jobs is found', SLOW, async () => {
    await expect(check(fourJobs, { faults: ['error'] })).rejects.toMatchObject({
      caseId: 'error:mail/fake/6',
    })
  })

  test('above the limit, the error names sampling, which reports what it skips', async () => {
    const options = { faults: ['error'], limit: 7 } as const
    await expect(check(fourJobs, options)).rejects.toThrow(/8 cases.*points: 'sampled'/)
    const report = await check(fourJobs, { ...options, points: 'sampled' })
    expect(report).toEqual({ cases: 6, skippedPoints: 2 })
    expect(server.warnings).toEqual([])
  })

  test('statements that differ only in their literals count as a loop', SLOW, async () => {
    await server.pool.query('create table notes (text text)')
    const scenario = scenarioOf(async () => {
      for (const value of ['1', "'a'", '2', "'b'"])
        await server.pool.query(`update notes set text=${value} where true`)
    })
    expect(await check(scenario, { points: 'sampled' })).toMatchObject({ skippedPoints: 2 })
  })

  test('above the limit, steps with the same function count as a loop', SLOW, async () => {
    const scenario = scenarioOf(async (run) => {
      for (const name of ['ada', 'bob', 'cy', 'di', 'ed']) await run.step(name, () => name)
      await run.step('sum', () => 'sum')
      await run.step('report', () => 'report')
    })
    const stepsTried = async (limit: number) => {
      const { points } = await check(scenario, { faults: ['error'], points: 'sampled', limit })
      return points.map((text) => text.split("'")[1])
    }
    expect(await stepsTried(7)).toHaveLength(7)
    expect(await stepsTried(6)).toEqual(['ada', 'bob', 'ed', 'sum', 'report'])
    expect(server.warnings).toEqual([])
  })
})

for (const isAwaited of [false, true]) {
  test(
    `work after the handler is named, unless it is awaited: ${isAwaited}`,
    slowUnless(!isAwaited),
    async () => {
      const scenario = scenarioOf(
        async (run, { mill, api }) => {
          run.defer(() => server.pool.query('notify cleaned'))
          const listener = delay(5).then(async () => {
            await api('index')
            await server.pool.query('notify changed')
            await mill.enqueue(mail, 'receipt')
            await mill.notify('changed', 'now')
            await mill.publishMany(changes, [{ data: 1 }])
          })
          if (isAwaited) await listener
        },
        ['index', 'receipt'],
      )
      await check(scenario, ONE_CASE)
      expect(server.warnings.map((text) => /still caused (.*?)\. A real/.exec(text)?.[1])).toEqual(
        isAwaited
          ? []
          : [
              "the effect 'api'",
              'the commit of notify changed',
              'a mill.enqueue()',
              'a mill.notify()',
              'a mill.publishMany()',
            ],
      )
    },
  )
}

test('a nondeterministic test names the first point that differs', async () => {
  let isCached = false
  const scenario = scenarioOf(async () => {
    if (!isCached) await crashPoint('fill the cache')
    isCached = true
  })
  await expect(check(scenario)).rejects.toThrow(
    /Point 2 is the first.*\n.*at 'fill the cache'.*\n.*at the end of the run/,
  )
})

test('an id in the SQL is not taken for that difference', SLOW, async () => {
  await server.pool.query('create table drafts (id int)')
  let id = 0
  const scenario = scenarioOf(async () => {
    id += 1
    await server.pool.query(`delete from drafts where id = ${id}`)
    if (id === 1) await crashPoint('fill the cache')
  })
  await expect(check(scenario)).rejects.toThrow(/is the first.*\n.*at 'fill the cache'/)
})

test("a handler can assign the application's own properties of the client", SLOW, async () => {
  await using client = Object.assign(await open(server.database, { migrate: 'auto' }), { calls: 0 })
  const counts: number[] = []
  const scenario = scenarioOf(async () => void counts.push((client.calls += 1)))
  await check(scenario, { ...ONE_CASE, client })
  expect(counts).toContain(1)
})

test("a crashed handler's late enqueue is refused, but a live call in its context works", async () => {
  await using client = await open(server.database, { migrate: 'auto' })
  let limiter: AsyncResource | undefined
  let lateCalls = 0
  const scenario = scenarioOf(async () => {
    await crashPoint('write').catch(() => {
      limiter = new AsyncResource('limiter')
      const timer = setInterval(() => {
        clearInterval(timer)
        lateCalls += 1
        void client.enqueue(mail, 'late')
      }, 300)
    })
  })
  await check(scenario, { client, only: 'crash:job/fake/1' })
  expect(lateCalls).toBe(1)
  await limiter?.runInAsyncScope(() => client.enqueue(job))
  expect((await client.jobs.list().page()).items).toMatchObject([{ kind: 'job' }])
})

test('a restricted role is advised a grant, with which it can test', SLOW, async () => {
  const scenario = scenarioOf(async () => undefined)
  // Leaves a schema that belongs to another role.
  await check(scenario, ONE_CASE)
  await using role = await createRole(server.direct, 'app')
  const options = { ...ONE_CASE, database: await crashDatabase(role.url) }
  const { message } = await check(scenario, options).catch((error) => error)
  expect(message).toContain('grant create on database')
  expect(message).not.toContain('owner')
  await server.pool.query(`grant create on database "${server.direct.name}" to "${role.name}"`)
  expect(await check(scenario, options)).toMatchObject({ cases: 1 })
})
