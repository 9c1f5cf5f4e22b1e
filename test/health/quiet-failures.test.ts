// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, RateLimited, typed } from 'millrace'
import type { HookInput } from 'millrace'
import { boardOf } from '../dashboard/board.ts'
import {
  completeTasks,
  dies,
  enqueueTasks,
  hang,
  order,
  payOrders,
  reportWorker,
  task,
  works,
} from './incidents.ts'
import { untilRules, openScene } from './scene.ts'
import { millrace } from '../support/command-line.ts'
import { until } from '../support/until.ts'

test('long sleeps, limits, holds and a few retries need no attention', async () => {
  await using t = await openScene()
  const { mill, sql } = t
  const trial = defineJob('trial')
  const slow = defineJob('slow', { queue: 'slow' })
  const held = defineJob('held', { queue: 'held' })
  const flaky = defineJob('flaky', { input: typed<number>() })
  const handlers = defineHandlers()
    .handle(trial, (_input, run) => run.sleep('trial', '30d'))
    .handle(slow, () => undefined)
    .handle(held, () => Promise.reject(new RateLimited('45m')))
    .handle(flaky, (n, run) => {
      if (n % 10 === 0 && run.number < 3) throw new Error('timeout')
    })
  for (const kind of [trial, slow, held, flaky]) await reportWorker(sql, kind)
  await mill.queues.limit('slow', { rate: { limit: 1, per: '10m' } })
  await mill.enqueueMany(
    slow,
    Array.from({ length: 50 }, () => undefined),
  )
  await mill.enqueueMany(held, [undefined, undefined])
  await mill.enqueueMany(
    flaky,
    Array.from({ length: 100 }, (_each, n) => n),
  )
  await mill.schedule('trials', { every: '30m', kind: trial, overlap: 'allow' })

  for (const time of ['1m', '10m', '1h'] as const) {
    await mill.drain(handlers, { for: time })
    expect(await mill.health.attention()).toEqual([])
  }
})

test('a schedule is not called unserved if the application enqueues its kind too', async () => {
  await using t = await openScene()
  await reportWorker(t.sql, order)
  await t.mill.schedule('night', { every: '1d', kind: task })
  await t.mill.schedules.runNow('night')
  await untilRules(t, 'schedule-unserved')

  await t.mill.enqueue(task)
  await untilRules(t, 'no-worker')
})

describe('dead jobs', () => {
  test('count without the counts of their worker, until they are deleted or a day old', async () => {
    await using t = await openScene()
    const { mill, sql } = t
    await enqueueTasks(mill, 2)
    await mill.drain(dies, { for: '1m' })
    await sql.query('delete from rollups; delete from rollup_minutes')

    expect(await mill.health.attention()).toMatchObject([
      {
        code: 'runs-fail',
        level: 'warning',
        message: '2 jobs died within a day, the last 1 min ago.',
      },
    ])
    expect((await boardOf(mill).get('api/overview')).json).toMatchObject({
      deadInLastHour: { value: 2, exact: true },
    })
    const [first] = await mill.health.attention()
    await mill.jobs.remove({ id: first?.job ?? '' })
    expect(await mill.health.attention()).toMatchObject([{ message: '1 job died 1 min ago.' }])
    mill.advance('1d')
    await untilRules(t)
  })

  test('of a bad deploy are one finding, which the table of kinds marks while runs fail', async () => {
    await using t = await openScene()
    const { mill } = t
    const kinds = async () => JSON.parse((await boardOf(mill).get('api/overview')).text).kinds
    await enqueueTasks(mill, 50)
    await mill.drain(dies, { for: '1m' })
    await untilRules(t, 'runs-fail')
    expect(await kinds()).toMatchObject([{ failsOften: true }])

    mill.advance('4m')
    await untilRules(t, 'jobs-died')
    expect(await kinds()).toMatchObject([{ failsOften: false, failedShare: 1 }])
  })

  test('of a workflow and its child are one finding', async () => {
    await using t = await openScene()
    const parent = defineJob('parent')
    await t.mill.enqueue(parent)
    await t.mill.drain(
      dies.handle(parent, (_input, run) => run.call(task, undefined).then(() => undefined)),
      { for: '1m' },
    )
    expect(await t.mill.health.attention()).toMatchObject([
      { rule: 'jobs-died', subject: 'parent' },
    ])
  })

  test('of children that fail often are retried through their workflows', async () => {
    await using t = await openScene()
    const parent = defineJob('parent')
    await t.mill.enqueueMany(
      parent,
      Array.from({ length: 12 }, () => undefined),
    )
    await t.mill.drain(
      dies.handle(parent, (_input, run) => run.call(task, undefined).then(() => undefined)),
      { for: '1m' },
    )
    // The client writes its counts in the background.
    const finding = await until(async () =>
      (await t.mill.health.attention()).find(({ subject }) => subject === task.name),
    )
    expect(finding.cure).toContain('jobs retry --state dead --kind parent')
  })

  test('with a hook are explained with it, by the finding and by jobs explain', async () => {
    await using t = await openScene()
    const undo = defineJob('undo', { input: typed<HookInput>() })
    const saga = defineJob('saga', { whenDead: undo, retry: { failures: 1 } })
    const { id } = await t.mill.enqueue(saga)
    const handlers = defineHandlers()
      .handle(saga, (_input, run) => run.step('ship', () => Promise.reject(new Error('no stock'))))
      .handle(undo, () => undefined)
    await t.mill.drain(handlers)

    const [finding] = await t.mill.health.attention()
    const { out } = await millrace(['jobs', 'explain', id, '--schema', t.mill.schema], {
      env: { DATABASE_URL: t.url },
    })

    expect(finding?.cure).toContain('skips workflows whose hook has run')
    expect(out).toMatch(/error: .*no stock\n {2}hook: \w{26} \(undo, completed\)\n$/)
  })
})

describe('a schedule whose job died', () => {
  test('needs attention while its next job runs, and none after that succeeded', async () => {
    await using t = await openScene()
    const { mill } = t
    await mill.schedule('night', { every: '1d', kind: task })
    await mill.schedules.runNow('night')
    await mill.drain(dies, { for: '1m' })
    await mill.schedules.runNow('night')
    const [running] = await mill.claim({ kinds: [task] })
    await untilRules(t, 'schedule-failed')

    await running?.complete()
    await untilRules(t)
  })

  test('needs none if retention has deleted the job that succeeded', async () => {
    await using t = await openScene()
    const { mill } = t
    await mill.schedule('night', { every: '1d', kind: task })
    await mill.schedules.runNow('night')
    await mill.drain(dies, { for: '1m' })
    await mill.schedules.runNow('night')
    await mill.drain(works, { for: '1m' })
    await mill.jobs.remove({ state: 'completed' })
    await untilRules(t)

    await mill.schedules.runNow('night')
    await mill.claim({ kinds: [task] })
    await untilRules(t)
  })
})

describe('a long run', () => {
  test('needs no attention if a few runs of its kind are always that long', async () => {
    await using t = await openScene()
    const { mill, sql } = t
    await enqueueTasks(mill, 50)
    const [long] = await mill.claim({ kinds: [task], lease: '1h' })
    await mill.drain(works, { for: '20m' })
    await long?.complete()
    await mill.enqueue(task)
    await hang(t)
    mill.advance('30m')
    await expect.poll(async () => (await mill.jobs.totals())[0]?.completed).toBe(50)
    await untilRules(t)

    await sql.query(`update leases set started_at = started_at - interval '1 day'`)
    await untilRules(t, 'run-too-long')
  })

  test('that takes the last slot is the only finding, and an error', async () => {
    await using t = await openScene()
    await completeTasks(t.mill)
    await reportWorker(t.sql, task, 1)
    await enqueueTasks(t.mill, 3)
    await hang(t)
    t.mill.advance('10m')

    await untilRules(t, 'run-too-long')
    expect(await t.mill.health.attention()).toMatchObject([
      { level: 'error', message: expect.stringContaining('No slot is left, and 2 jobs are due.') },
    ])
  })
})

test('short runs that hang in all slots are an error after a minute, which leads to the running jobs', async () => {
  await using t = await openScene()
  await completeTasks(t.mill)
  await reportWorker(t.sql, task, 1)
  await enqueueTasks(t.mill, 3)
  await hang(t)
  t.mill.advance('2m')

  await expect
    .poll(() => t.mill.health.attention())
    .toMatchObject([{ rule: 'workers-full', level: 'error' }])
  expect((await boardOf(t.mill).get('api/overview')).json).toMatchObject({
    attention: [{ page: { name: 'jobs', query: { state: 'running' } } }],
  })
})

test('doctor does not pass leases that have just expired, and reports the loss of all workers once', async () => {
  await using t = await openScene(2.5)
  const { mill } = t
  await enqueueTasks(mill, 6)
  await mill.claim({ kinds: [task], limit: 6, lease: '1s' })
  mill.advance('30s')
  expect((await mill.health.diagnose()).passed.join()).not.toMatch(/\blease/)

  await mill.enqueue(task)
  await mill.enqueue(order, 1, { delay: '1h' })
  mill.advance('2m')
  const { findings } = await mill.health.diagnose()
  const aboutWorkers = findings.filter(({ message }) => message.includes('worker'))
  expect(aboutWorkers.map(({ code }) => code)).toEqual([
    'no-worker',
    'expired-leases',
    'queue-unserved',
    'kind-unknown',
  ])
  const { out } = await millrace(['doctor', '--schema', mill.schema], {
    env: { DATABASE_URL: t.url },
  })
  expect(out).toContain('no worker is alive')
  expect(out).not.toMatch(/\blease |is due in/)
  expect((await boardOf(mill).get('api/doctor')).text).toMatch(
    /^(?!.*expired-leases).*no worker is alive/s,
  )
})

describe('a wait for a signal', () => {
  test.each([
    ['paid', 'paid'],
    ['paid:ada@example.com', "'paid:<suffix>'"],
  ] as const)('named %s has %s in its command', async (name, shown) => {
    await using t = await openScene()
    await payOrders(t.mill, 5, '2s')
    const { id } = await t.mill.enqueue(order, 1)
    await t.mill.drain(works, { for: '1h' })
    await t.sql.query('update steps set name = $1', [name])

    const [finding] = await t.mill.health.attention()
    expect(finding?.cure).toContain(`jobs signal ${id} ${shown} <json>`)
  })

  test('needs no attention if some waits of its kind always take hours', async () => {
    await using t = await openScene()
    await payOrders(t.mill, 2, '3h')
    await payOrders(t.mill, 6, '2s')
    await t.mill.enqueue(order, 1)
    await t.mill.drain(works, { for: '5h' })
    await untilRules(t)

    t.mill.advance('2d')
    await untilRules(t, 'workflow-stuck')
  })

  test('with a timeout needs attention only while signals have stopped', async () => {
    await using t = await openScene()
    const { mill } = t
    await payOrders(mill, 30, '2s')
    const optional = defineHandlers().handle(order, async (_input, run) => {
      await run.waitFor('paid', { timeout: '1d' }).catch(() => undefined)
    })
    await mill.enqueue(order, 1)
    await mill.drain(optional, { for: '20m' })
    await untilRules(t)

    await mill.drain(optional, { for: '1d' })
    await payOrders(mill, 1, '2s')
    await mill.enqueue(order, 2)
    await mill.drain(optional, { for: '20h' })
    await untilRules(t)

    await mill.enqueueMany(order, [3, 4, 5])
    await mill.drain(optional, { for: '20m' })
    await untilRules(t, 'workflow-stuck')
    await payOrders(mill, 1, '2s')
    await untilRules(t)
  })

  test('stays a finding while only some of the stuck workflows have got their signal', async () => {
    await using t = await openScene()
    const { mill } = t
    await payOrders(mill, 5, '2s')
    const [first] = await mill.enqueueMany(order, [1, 2, 3])
    await mill.drain(works, { for: '1h' })
    await mill.jobs.signal(order, first?.id ?? '', 'paid', true)
    await mill.drain(works)

    expect(await mill.health.attention()).toMatchObject([
      {
        message:
          '2 workflows have waited for a signal for up to 1 h. This wait usually ends within 2 s.',
      },
    ])
  })
})
