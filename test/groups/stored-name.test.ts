// @module-tag slow
import { channel } from 'node:diagnostics_channel'
import { inspect } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob, defineOutbox, GiveUp, open, RateLimited, typed } from '../../src/index.ts'
import type { JobNews, Mill } from '../../src/index.ts'
import { metrics } from '../../src/metrics/index.ts'
import { tracing } from '../../src/otel/tracing.ts'
import { collect } from '../support/collect.ts'
import { gate } from '../support/gate.ts'
import { watchJobEvents } from '../support/job-events.ts'
import { setup } from '../support/mill.ts'
import { startOpenTelemetry } from '../support/open-telemetry.ts'
import { until } from '../support/until.ts'

const hook = defineJob('hook', { input: typed<unknown>(), queue: 'sync', group: 'hook' })
const child = defineJob('child', { queue: 'sync' })
const bulk = defineJob('bulk', { queue: 'sync', group: 'bulk' })
const outbox = defineOutbox('mail', {
  message: typed<string>(),
  key: (key) => key,
  onDead: 'continue',
  group: 'mail',
})
const sync = defineJob('sync', {
  dedup: { key: () => undefined, acrossGroups: true },
  input: typed<string>(),
  queue: 'sync',
  group: (input) => input,
  limits: { perGroup: { concurrency: 1 } },
  retry: { backoff: { type: 'fixed', base: '1h' } },
  whenDead: hook,
})

/** For each input, the state in which its job stays. */
const STATES = {
  completes: 'completed',
  fails: 'retrying',
  dies: 'dead',
  pauses: 'paused',
  limited: 'paused',
  sleeps: 'paused',
  calls: 'completed',
  hangs: 'running',
}

async function readEverything(mill: Mill): Promise<readonly unknown[]> {
  const { jobs, queues, schedules } = mill
  const records = await collect(jobs.list())
  const ofJobs = records.map(async ({ id }) => [
    await jobs.get(id, { text: true }),
    await jobs.explain(id),
    await collect(jobs.journal(id)),
    await collect(jobs.steps(id)),
  ])
  return Promise.all([
    collect(jobs.list()),
    Promise.all(ofJobs),
    collect(jobs.list({}, { bodies: false })),
    collect(jobs.dead()),
    jobs.failures(),
    jobs.stats(),
    jobs.rates(),
    jobs.totals(),
    queues.list(),
    queues.next('sync'),
    collect(queues.groups('sync')),
    collect(mill.decisions.list()),
    schedules.list(),
    schedules.overview(['hourly']),
    mill.workers.list(),
    mill.health.attention({ targets: { sync: 1 } }),
    mill.health.diagnose(),
    metrics(mill).text(),
  ])
}

test('nothing that a user sees has the separator of a group', async () => {
  const seen: unknown[] = []
  const lines: unknown[] = []
  const log = (facts: unknown, text: unknown): void => void lines.push({ facts, text })
  const see = (message: unknown): void => void seen.push(message)
  for (const name of ['millrace:notice', 'tracing:millrace:run:start']) {
    channel(name).subscribe(see)
    onTestFinished(() => channel(name).unsubscribe(see))
  }
  await using otel = startOpenTelemetry()
  const logger = { error: log, warn: log, info: log, debug: log }
  await using t = await setup({ tracing: tracing(), events: true, logger })
  await using other = await open(t.url, { schema: t.schema, logger: false })
  using events = watchJobEvents(t.schema)
  using held = gate()
  const { mill } = t
  const news: JobNews[] = []
  const listening = (async () => {
    for await (const each of other.jobs.events()) news.push(each)
  })()
  await until(() => news.length > 0)

  await mill.schedule('hourly', { kind: bulk, every: '1h', overlap: 'allow' })
  await mill.queues.pause('sync', { group: 'stopped' })
  await mill.queues.limit('sync', { concurrency: 2 }, { group: 'dies' })
  await mill.enqueueMany(sync, [...Object.keys(STATES), 'hangs', 'stopped'])
  await mill.enqueue(sync, 'later', { delay: '1h', dedup: 'one' })
  see(await mill.enqueue(sync, 'merged', { delay: '1h', dedup: 'one' }))
  const { id } = await mill.enqueue(sync, 'cancelled')
  see([await mill.jobs.cancel(id), await mill.jobs.copy(id), await mill.jobs.retry(id)])
  see([await mill.schedules.runNow('hourly'), await mill.send(outbox, 'key')])
  await mill.enqueue(child, undefined, { group: 'manual' })
  const [handle] = await mill.claim({ kinds: [child], queues: ['sync'], limit: 1 })
  expect(handle).toMatchObject({ queue: 'sync', group: 'manual' })
  await handle?.complete()

  const worker = mill
    .worker()
    .handle(hook, see)
    .handle(child, () => undefined)
    .handleMany(bulk, (_jobs, { group }) => see(group), { size: 5, perGroup: true })
    .deliver(outbox, (_message, { group }) => see(group))
    .handle(sync, async (input, run) => {
      see([run.queue, run.group, await run.history()])
      if (input === 'fails') throw new Error('down')
      if (input === 'dies') throw new GiveUp('never')
      if (input === 'limited') throw new RateLimited('2h')
      if (input === 'pauses') return run.pause({ for: '1h' })
      if (input === 'sleeps') await run.sleep('nap', '1h')
      if (input === 'calls') await run.call(child, undefined, { group: run.group })
      if (input === 'hangs') await held.enter(input)
      return undefined
    })
  await worker.start()
  await until(async () => {
    const all = await collect(mill.jobs.list({ kind: sync }))
    const states = all.map((job) => `${job.group} ${'waiting' in job ? job.waiting : job.state}`)
    expect(states).toEqual(
      expect.arrayContaining(Object.entries(STATES).map((each) => each.join(' '))),
    )
    return true
  })
  see([await readEverything(mill), worker.running])
  held.open()
  await worker.stop()
  await mill.close()
  await until(() => news.some((each) => 'group' in each && each.group === 'hangs'))
  see(await readEverything(other))
  await other.close()
  await listening

  const spans = ['sync', 'bulk', 'child'].flatMap((kind) =>
    ['create', 'send', 'process'].flatMap((verb) => otel.spans(`${verb} ${kind}`)),
  )
  see(spans.map(({ name, attributes, events: ofSpan }) => ({ name, attributes, ofSpan })))
  see([lines, events.all, news, await otel.metrics()])
  const text = inspect(seen, { depth: null, maxArrayLength: null, maxStringLength: null })
  expect(text.split('\n').filter((line) => /\\x1F|\\u001f/i.test(line))).toEqual([])

  const dies = { queue: 'sync', group: 'dies' }
  expect(events.all).toContainEqual(expect.objectContaining({ event: 'dead', ...dies }))
  expect(news).toContainEqual(expect.objectContaining({ event: 'dead', ...dies }))
  expect(lines).toContainEqual(expect.objectContaining({ facts: expect.objectContaining(dies) }))
  expect(spans.map(({ attributes }) => attributes)).toContainEqual(
    expect.objectContaining({ 'messaging.millrace.group': 'dies' }),
  )
  expect(events.all).toContainEqual(expect.objectContaining({ kind: 'child', group: 'calls' }))
  expect(inspect(await otel.metrics(), { depth: null })).not.toContain('dies')
})
