import { expect, test } from 'vitest'
import type { WakeHint } from '../../src/database/notifier/hint.ts'
import { defineJob, typed } from '../../src/index.ts'
import { createQueueSettings } from '../../src/queues/queue-settings.ts'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import type { Runner } from '../../src/database/connections/executor.ts'
import { manualReplicas } from '../limits/replicas.ts'
import { gate } from '../support/gate.ts'
import { executorOn } from '../support/executor.ts'
import { beforeEach } from '../support/lane.ts'
import { manualSetup, countRows, setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })

test('workers claim no jobs of a paused queue until it is resumed', async () => {
  await using t = await setup()
  const { mill, sql, schema } = t
  const started: string[] = []
  await mill.queues.pause('mail')
  await mill.enqueue(visit, 'held', { queue: 'mail' })
  await mill.enqueue(visit, 'free', { queue: 'rest' })
  const worker = mill.worker({ queues: ['mail', 'rest'] }).handle(visit, (name) => {
    started.push(name)
  })
  await worker.start()
  await until(async () => (await countRows(sql, schema)).finished === 1)
  expect(started).toEqual(['free'])
  await mill.queues.resume('mail')
  await until(() => started.length === 2)
  expect(started).toEqual(['free', 'held'])
})

test('changes that are not awaited apply in the order of their calls', async () => {
  await using t = await setup()
  const { queues } = t.mill
  await Promise.all([
    queues.pause('mail'),
    queues.resume('mail'),
    ...[1, 2, 3].map((concurrency) => queues.limit('mail', { concurrency })),
  ])
  expect(await queues.list()).toMatchObject([
    { queue: 'mail', paused: false, limits: { override: { concurrency: 3 } } },
  ])
})

test('a change that the database keeps ignoring fails, and later ones still run', async () => {
  await using t = await setup()
  const { mill, sql, schema } = t
  await mill.queues.pause('mail')
  await sql.query(
    `create function ${schema}.ignore() returns trigger language plpgsql as 'begin return null; end'`,
  )
  await sql.query(
    `create trigger ignore before update on ${schema}.queues for each row execute function ${schema}.ignore()`,
  )
  const resumed = mill.queues.resume('mail')
  const limited = mill.queues.limit('mail', { concurrency: 1 })
  await expect(resumed).rejects.toThrow('queues.resume() had no effect')
  await limited
})

test('active runs continue when their queue is paused', async () => {
  await using t = await setup()
  const { mill } = t
  const runs = gate()
  const { id } = await mill.enqueue(visit, 'long')
  const worker = mill.worker({ concurrency: 1 }).handle(visit, runs.enter)
  await worker.start()
  await until(() => runs.now === 1)
  await mill.queues.pause('default')
  const behind = await mill.enqueue(visit, 'behind')
  runs.open()
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  expect(await mill.jobs.get(behind.id)).toMatchObject({ state: 'pending', waiting: 'due' })
})

test.each(['listen', 'poll'] as const)(
  'another client notices a pause and a resume within a second (%s)',
  { tags: ['slow'] },
  async (wake) => {
    await using t = await manualReplicas({ wake })
    const other = await t.join({ wake })
    const started: string[] = []
    const worker = t.mill.worker().handle(visit, (name) => {
      started.push(name)
    })
    await worker.start()
    await other.enqueue(visit, 'first')
    await t.passUntil(() => started.length === 1, 250)
    for (let round = 1; round <= 3; round += 1) {
      await other.queues.pause('default')
      await t.pass(1_000, 250)
      await other.enqueue(visit, 'held')
      await t.pass(1_000, 250)
      expect(started).toHaveLength(round)
      await other.queues.resume('default')
      await t.pass(1_000, 250)
      await until(() => started.length > round)
    }
  },
)

test(
  'a new worker knows of pauses made while its client had no worker',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema })
    const first = t.mill.worker().handle(visit, () => undefined)
    await first.start()
    await first.stop()
    await other.mill.queues.pause('default')
    await other.mill.enqueue(visit, 'held')
    const started: string[] = []
    const second = t.mill.worker().handle(visit, (name) => {
      started.push(name)
    })
    using statements = watchStatements(t.schema)
    await second.start()
    await statements.quiet(300)
    expect(started).toEqual([])
    await other.mill.queues.resume('default')
    await until(() => started.length === 1)
  },
)

test('if reading a pause fails after its notification, the client reads it again a second later', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  let emitHint: ((hint: WakeHint) => void) | undefined
  let isDown = false
  const runner = beforeEach(executor.lane('maintenance'), async () => {
    if (isDown) throw new Error('away')
  })
  const queueSettings = createQueueSettings({
    clock: t.clock,
    enqueueLane: () => runner,
    isAlone: false,
  })
  const failures: unknown[] = []
  const unwatch = queueSettings.watch({
    runner,
    notifier: {
      isListening: true,
      subscribe(listener) {
        emitHint = listener
        return () => undefined
      },
    },
    onChange: () => undefined,
    onFailure: (error) => failures.push(error),
  })
  await queueSettings.ready(runner)
  await t.mill.queues.pause('mail')
  isDown = true
  emitHint?.({ type: 'queues' })
  await until(() => failures.length === 1)
  isDown = false
  t.clock.advance(1_000)
  await until(() => queueSettings.isPaused('mail'))
  const stopped = unwatch()
  t.clock.advance(1_000)
  await stopped
})

test('a client reads the settings each minute, and each second as soon as it stops listening', async () => {
  const clock = createManualClock(0)
  const reads: number[] = []
  const runner: Runner = {
    run: () => Promise.resolve([]).finally(() => reads.push(clock.now() / 1_000)),
  }
  let emitHint: ((hint: WakeHint) => void) | undefined
  const notifier = {
    isListening: true,
    subscribe(listener: (hint: WakeHint) => void) {
      emitHint = listener
      return () => undefined
    },
  }
  const queueSettings = createQueueSettings({ clock, enqueueLane: () => runner, isAlone: false })
  const unwatch = queueSettings.watch({ runner, notifier, onChange() {}, onFailure() {} })
  for (let second = 0; second <= 72; second += 1) {
    notifier.isListening = second < 70
    if (second === 70) emitHint?.({ type: 'resync' })
    await new Promise(setImmediate)
    clock.advance(1_000)
  }
  await unwatch()
  expect(reads).toEqual([0, 60, 70, 71, 72])
})

test('a change by this client is known at once, also while another read waits for a lock, whose old response changes nothing', async () => {
  let respond: ((rows: readonly never[]) => void) | undefined
  const blocked = { run: () => new Promise<readonly never[]>((resolve) => (respond = resolve)) }
  const row = { queue: 'mail', paused_at: 1, defaults: null }
  const queueSettings = createQueueSettings({
    clock: createManualClock(0),
    enqueueLane: () => blocked,
    isAlone: false,
  })
  const reading = queueSettings.ready(blocked)
  await queueSettings.readChange(runnerReturning(row))
  expect(queueSettings.isPaused('mail')).toBe(true)
  respond?.([])
  await reading
  expect(queueSettings.isPaused('mail')).toBe(true)
})

test(
  'an idle worker sends no statements for the due jobs of a paused queue',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill, schema } = t
    await mill.queues.pause('default')
    await mill.enqueueMany(visit, ['a', 'b', 'c'])
    const worker = mill.worker().handle(visit, () => undefined)
    await worker.start()
    using statements = watchStatements(schema)
    await statements.quiet(400)
    const before = statements.names.length
    await statements.quiet(400)
    expect(statements.names.length - before).toBeLessThanOrEqual(1)
  },
)

test('queues.list shows queues with waiting jobs, paused queues and those that workers claim from', async () => {
  await using t = await setup()
  const { mill, sql } = t
  expect(await mill.queues.list()).toEqual([])
  await mill.enqueueMany(visit, ['a', 'b'], { queue: 'mail' })
  await mill.enqueue(visit, 'c', { queue: 'a queue' })
  await mill.queues.pause('held')
  const worker = mill.worker({ queues: ['worked'] }).handle(visit, () => undefined)
  await worker.start()
  await until(async () => (await sql.query('select 1 from workers')).rows.length === 1)
  expect(await mill.queues.list()).toMatchObject([
    { queue: 'a queue', paused: false, pausedSince: null },
    { queue: 'held', paused: true, pausedSince: expect.any(Date) },
    { queue: 'mail', paused: false, pausedSince: null },
    { queue: 'worked', paused: false, pausedSince: null },
  ])
})

test('pausing twice keeps the first time, and resuming a queue that is not paused is not an error', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.queues.pause('mail')
  const [first] = await mill.queues.list()
  await mill.queues.pause('mail')
  expect(await mill.queues.list()).toEqual([first])
  await mill.queues.resume('mail')
  await mill.queues.resume('mail')
  await mill.queues.resume('never heard of')
  expect(await mill.queues.list()).toMatchObject([
    { queue: 'mail', paused: false, pausedSince: null },
  ])
  await mill.queues.pause('mail')
  const [again] = await mill.queues.list()
  expect(again?.pausedSince?.getTime()).toBeGreaterThanOrEqual(first?.pausedSince?.getTime() ?? 0)
})

test.each(['', ' ', 'a\0b', 'millrace.own', 'x'.repeat(201)])(
  '%j is rejected as the name of a queue',
  async (name) => {
    await using t = await setup()
    for (const verb of ['pause', 'resume'] as const) {
      await expect(t.mill.queues[verb](name)).rejects.toThrow('cannot be a queue')
    }
    await expect(t.mill.queues.set(name, {})).rejects.toThrow('cannot be a queue')
  },
)

/** A connection that returns this row for every statement. */
function runnerReturning(row: object): Runner {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the row is that of the one statement here
  return { run: () => Promise.resolve([row]) } as unknown as Runner
}
