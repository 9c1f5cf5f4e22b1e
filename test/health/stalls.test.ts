import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, RetryIn, typed } from 'millrace'
import type { Handlers, Run } from 'millrace'
import { metrics } from 'millrace/metrics'
import type { TestMill } from 'millrace/testing'
import { z } from 'zod'
import { slowUnless } from '../support/tags.ts'
import { expectAlerts } from './alerts.ts'
import { reportWorker } from './incidents.ts'
import { openScene } from './scene.ts'
import type { OpenScene } from './scene.ts'

const SLOW = { tags: ['slow'] }
const SECRET = 'ada@example.com'
const retry = { failures: 20, backoff: { type: 'fixed', base: '40m', jitter: 0 } } as const
const plain = defineJob('sync', { retry })
const fail = (): never => {
  throw new Error('status 500')
}

// A delivery cannot pause, and one failure is silent too.
const retryTomorrow = (): never => {
  throw new RetryIn('1d')
}

type Behaviour = (run: Pick<Run, 'pause'>) => unknown

interface Blocker {
  readonly text: string
  /** Starts a job that behaves in this way, and work that waits for it. */
  start(mill: TestMill, behave: Behaviour): Promise<Handlers<'sync'>>
}

function behindJob(options: object, text: string): Blocker {
  const kind = defineJob('sync', { retry, queue: 'default', ...options })
  return {
    text,
    async start(mill, behave) {
      const handlers = defineHandlers().handle(kind, async (_, run) => {
        await run.step('load', () => 1)
        if (run.number === 1) for (const _each of [1, 2]) await mill.enqueue(kind)
        await behave(run)
      })
      await mill.enqueue(kind)
      return handlers
    },
  }
}

const serial = { concurrency: 1, counts: 'jobs' } as const
const BLOCKERS = {
  'an outbox key': {
    text: 'blocks 2 later messages',
    async start(mill, behave) {
      const outbox = defineOutbox('sync', {
        message: typed<number>(),
        key: () => SECRET,
        onDead: 'continue',
        queue: 'default',
        retry,
      })
      for (const n of [1, 2, 3]) await mill.send(outbox, n)
      await mill.jobs.cancel((await mill.send(outbox, 4)).id)
      return defineHandlers().deliver(
        outbox,
        async () => void (await behave({ pause: retryTomorrow })),
      )
    },
  },
  'a group': behindJob(
    { group: () => SECRET, limits: { perGroup: serial } },
    'its group and blocks 2 jobs',
  ),
  'a queue': behindJob({ limits: serial }, 'its queue and blocks 2 jobs'),
  'a rerun': behindJob(
    { dedup: { key: () => SECRET, scope: 'live', rerun: true } },
    'the next job of its dedup key',
  ),
  'a schedule': {
    text: 'the schedule "sweep"',
    async start(mill, behave) {
      await mill.schedule('sweep', { every: '20m', kind: plain, overlap: 'skip' })
      return defineHandlers().handle(plain, (_, run) => behave(run))
    },
  },
} satisfies Record<string, Blocker>

async function openWithWorker(): Promise<OpenScene> {
  const scene = await openScene()
  await reportWorker(scene.sql, plain)
  return scene
}

async function startedJob({ sql }: OpenScene): Promise<string> {
  return (await sql.query('select job_id from ready order by run desc limit 1')).rows[0].job_id
}

async function assertReported(t: OpenScene, text: string): Promise<void> {
  const findings = await t.mill.health.attention()
  expect(findings).toMatchObject([
    {
      rule: 'keeps-failing',
      code: 'runs-fail',
      level: 'warning',
      job: await startedJob(t),
      message: expect.stringContaining(text),
    },
  ])
  expect(JSON.stringify(findings)).not.toContain(SECRET)
  expectAlerts([await metrics(t.mill).text()], ['KeepsFailing'], '.*')
}

describe.each(Object.entries(BLOCKERS))('%s', (name, { start, text }: Blocker) => {
  test(
    'behind a failing job is reported after an hour, or after a longer target',
    slowUnless(name !== 'a queue'),
    async () => {
      await using t = await openWithWorker()
      const handlers = await start(t.mill, fail)
      await t.mill.drain(handlers, { for: '50m' })
      expect(await t.mill.health.attention()).toEqual([])
      await t.mill.drain(handlers, { for: '1h' })
      await assertReported(t, text)
      expect(await t.mill.health.attention({ targets: { default: '6h' } })).toEqual([])

      await t.mill.queues.pause('default')
      expect(await t.mill.health.attention()).toEqual([])
    },
  )

  test(
    'behind a pausing job is reported only with a target',
    slowUnless(name === 'a rerun'),
    async () => {
      await using t = await openWithWorker()
      await t.mill.drain(await start(t.mill, (run) => run.pause({ for: '40m' })), { for: '110m' })
      expect(await t.mill.health.attention()).toEqual([])
      expect(await t.mill.health.attention({ targets: { default: '3h', other: '1s' } })).toEqual([])
      const findings = await t.mill.health.attention({ targets: { default: '5m' } })
      expect(findings).toMatchObject([
        { code: 'waits-too-long', level: 'warning', subject: 'default' },
      ])
      expect(findings[0]?.message).toMatch(new RegExp(`${await startedJob(t)} .*${text}`))
    },
  )
})

test('RetryIn counts as failing, and the finding clears when the job succeeds', SLOW, async () => {
  await using t = await openWithWorker()
  let isDown = true
  const handlers = await BLOCKERS['an outbox key'].start(t.mill, () => {
    if (isDown) throw new RetryIn('40m')
  })
  await t.mill.drain(handlers, { for: '110m' })
  await assertReported(t, 'has failed 3 times')
  isDown = false
  await t.mill.drain(handlers, { for: '1h' })
  expect(await t.mill.health.attention()).toEqual([])
})

test('a failing child is reported if its workflow blocks a schedule', SLOW, async () => {
  await using t = await openWithWorker()
  const parent = defineJob('parent')
  await t.mill.schedule('sweep', { every: '20m', kind: parent, overlap: 'skip' })
  const handlers = defineHandlers()
    .handle(plain, fail)
    .handle(parent, (_, run) => run.call(plain, undefined))
  await t.mill.drain(handlers, { for: '110m' })
  await assertReported(t, 'Its workflow')
})

test('lone retries, and a workflow that advances between its failures, are silent', async () => {
  await using t = await openWithWorker()
  const flow = defineJob('flow', { retry })
  await t.mill.enqueue(plain)
  await t.mill.schedule('flow', { every: '30m', kind: flow, overlap: 'skip' })
  const handlers = defineHandlers()
    .handle(plain, fail)
    .handle(flow, async (_, run) => {
      for (let page = 1; page < 10; page += 1)
        await run.step(`page ${page}`, () => page === run.number && fail())
    })
  await t.mill.drain(handlers, { for: '3h' })
  expect(await t.mill.health.attention()).toEqual([])
})

test('one failing job among the holders of many slots is silent', SLOW, async () => {
  await using t = await openWithWorker()
  const kind = defineJob('sync', {
    retry,
    input: typed<number>(),
    queue: 'sync',
    limits: { ...serial, concurrency: 3 },
  })
  await t.mill.enqueueMany(kind, [0, 1, 2, 3])
  const handlers = defineHandlers().handle(kind, (n, run) =>
    n === 0 ? fail() : run.sleep('rest', '1d'),
  )
  await t.mill.drain(handlers, { for: '110m' })
  expect(await t.mill.health.attention()).toEqual([])
})

test('among many failing messages, runs-fail names the one that blocks others', SLOW, async () => {
  await using t = await openWithWorker()
  const outbox = defineOutbox('sync', {
    message: typed<number>(),
    key: String,
    onDead: 'continue',
    retry,
  })
  await Promise.all(Array.from({ length: 100 }, (_, n) => t.mill.send(outbox, n)))
  const { id } = await t.mill.send(outbox, 100)
  await t.mill.send(outbox, 100)
  await t.mill.drain(defineHandlers().deliver(outbox, fail), { for: '90m' })
  await expect
    .poll(() => t.mill.health.attention())
    .toMatchObject([
      { rule: 'runs-fail', message: expect.stringContaining(`Job ${id} has failed`) },
    ])
})

test('with a target, an older delayed message does not hide a failing one', SLOW, async () => {
  await using t = await openWithWorker()
  const outbox = defineOutbox('sync', {
    message: typed<string>(),
    key: String,
    onDead: 'continue',
    retry,
  })
  await t.mill.send(outbox, 'delayed', { delay: '1d' })
  await t.mill.send(outbox, 'delayed')
  t.mill.advance('1m')
  const { id } = await t.mill.send(outbox, 'failing')
  await t.mill.send(outbox, 'failing')
  await t.mill.drain(defineHandlers().deliver(outbox, fail), { for: '10m' })
  expect(await t.mill.health.attention({ targets: { '*': '5m' } })).toMatchObject([
    { rule: 'blocked-too-long', job: id, message: expect.stringContaining('1 more job blocks') },
  ])
  expectAlerts([await metrics(t.mill, { targets: { '*': '5m' } }).text()], ['BlockedTooLong'], '.*')
})

describe('a job that blocks nothing is reported if', () => {
  test('no worker can read it', async () => {
    await using t = await openWithWorker()
    await t.mill.enqueue(plain)
    const stricter = defineJob('sync', { input: z.string() })
    await t.mill.drain(
      defineHandlers().handle(stricter, () => {}),
      { for: '3h' },
    )
    await assertReported(t, 'No worker can read')
  })

  test('enqueues keep resetting its failures', async () => {
    await using t = await openWithWorker()
    const kind = defineJob('sync', {
      retry: { ...retry, failures: 3 },
      dedup: { key: () => SECRET },
      merge: 'replace',
    })
    for (let round = 0; round < 4; round += 1) {
      await t.mill.enqueue(kind)
      await t.mill.drain(defineHandlers().handle(kind, fail), { for: '30m' })
    }
    await assertReported(t, 'never dies')
  })

  test('it keeps crashing', async () => {
    await using t = await openWithWorker()
    const others = defineHandlers().handle(defineJob('other'), () => {})
    await t.mill.enqueue(plain)
    for (let crash = 0; crash < 3; crash += 1) {
      t.mill.advance('1h')
      await t.mill.claim({ kinds: [plain] })
      t.mill.advance('5m')
      await t.mill.drain(others)
    }
    await assertReported(t, 'lost again and again')
  })
})
