// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from '../../src/index.ts'
import type { Mill, WorkerOptions } from '../../src/index.ts'
import { handledKind } from '../../src/worker/handlers.ts'
import { checkWorkerOptions } from '../../src/worker/options.ts'
import { ineffectiveOptions } from '../../src/worker/option-warnings.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { notices } from '../support/notices.ts'
import { until } from '../support/until.ts'

const kind = defineJob('mail')
const later = new Date(NOON + 3_600_000)
const key = 'k'

test.each<readonly [string, (mill: Mill) => unknown]>([
  ['wildcard in the prefix', (mill) => mill.schedules.prune([], { prefix: 'a/*' })],
  ['wildcard in the filter queue', (mill) => mill.jobs.retry({ queue: ['a', 'b-*'] })],
  ['wildcard in the filter kind', (mill) => mill.jobs.dead({ kind: '*' })],
  ['waiting has no effect', (mill) => mill.jobs.list({ state: 'dead', waiting: 'due' })],
  ['wildcard in queues.set', (mill) => mill.queues.set('*', {})],
  ['wildcard in queues.resume', (mill) => mill.queues.resume('*')],
  ['wildcard in queues.pause', (mill) => mill.queues.pause('a*b')],
  [
    'expires before it is due',
    (mill) => mill.enqueue(kind, undefined, { at: later, expires: new Date(NOON + 60_000) }),
  ],
  [
    'with dedup.debounce',
    (mill) => mill.enqueue(defineJob('a', { dedup: { key, debounce: '1s' }, merge: 'keep' })),
  ],
  [
    'with dedup.throttle',
    (mill) =>
      mill.enqueue(defineJob('a', { dedup: { key, throttle: '1s' }, merge: 'independent' })),
  ],
  [
    'atMost is shorter',
    (mill) => mill.enqueue(defineJob('a', { dedup: { key, debounce: '2s', atMost: '1s' } })),
  ],
  [
    'catchUp',
    (mill) => mill.schedule('a', { kind, every: '1h', overlap: 'skip', catchUp: { all: 5 } }),
  ],
  [
    'without a key',
    (mill) => mill.send(defineOutbox('a', { message: typed<number>(), onDead: 'halt' }), 1),
  ],
  [
    'dedup.due has no effect',
    (mill) =>
      mill.enqueue(defineJob('a', { merge: 'keep' }), undefined, { dedup: { key, due: 'new' } }),
  ],
  [
    'when the current run ends',
    async (mill) => {
      const sync = defineJob('sync', { dedup: { key, scope: 'live', rerun: true, due: 'new' } })
      await mill.enqueue(sync)
      await mill.claim({ kinds: [sync] })
      await mill.enqueue(sync)
      await mill.enqueue(sync, undefined, { at: later })
    },
  ],
  [
    'on a rerun',
    async (mill) => {
      const sync = defineJob('sync', { dedup: { key, scope: 'live', rerun: true, due: 'earlier' } })
      await mill.enqueue(sync)
      await mill.claim({ kinds: [sync] })
      await mill.enqueue(sync, undefined, { at: later })
    },
  ],
  [
    'a rescheduled job expires',
    async (mill) => {
      const { id } = await mill.enqueue(kind, undefined, { expires: '1m' })
      await mill.jobs.reschedule(id, { at: later })
    },
  ],
  [
    'a suspended workflow',
    async (mill) => {
      const { id } = await mill.enqueue(kind)
      await mill
        .worker()
        .handle(kind, (_, run) => run.sleep('nap', '1d'))
        .start()
      await until(async () => (await mill.jobs.list({ waiting: 'suspended' }).page()).items.length)
      await mill.jobs.reschedule(id, { delay: 0 })
    },
  ],
])('the call succeeds and warns: %s', async (text, call) => {
  await using t = await manualSetup()
  using seen = notices(t.schema)
  await call(t.mill)
  expect(seen.messages).toEqual([expect.stringContaining(text)])
})

test('options that work together get no warning', async () => {
  await using t = await manualSetup()
  using seen = notices(t.schema)
  await t.mill.enqueue(kind, undefined, { dedup: key, delay: '1h', expires: '2h' })
  await t.mill.enqueue(kind, undefined, { dedup: key, delay: '1h' })
  await t.mill.enqueue(defineJob('a', { dedup: { key, throttle: '1s' }, merge: 'keep' }))
  const latest = new Date(NOON + 7_200_000)
  await t.mill.enqueue(kind, undefined, { dedup: { key, due: 'earlier' }, at: latest })
  await t.mill.enqueue(kind, undefined, { dedup: { key, due: 'new' }, at: latest })
  await t.mill.jobs.list({ kind: undefined }).page()
  await t.mill.jobs.reschedule({ waiting: 'scheduled' }, { delay: 0 })
  expect(seen.messages).toEqual([])
})

test('the same warning is logged once in ten minutes', async () => {
  await using t = await manualSetup()
  using seen = notices(t.schema)
  for (const ms of [0, 599_999, 1]) {
    t.clock.advance(ms)
    t.mill.jobs.list({ queue: '*' })
  }
  expect(seen.messages).toHaveLength(2)
})

test.each<readonly [WorkerOptions, readonly string[]]>([
  [{ queues: { deliver: 64 } }, ['Set concurrency: 64']],
  [{ concurrency: 4 }, ['the limit of 5 for kind "mail"']],
  [{ queues: { '*': 1, 'tenant-*': 5 } }, ['"*" matches first']],
  [{ queues: ['all'] }, ['a queue named "all"']],
  [{ failures: 51 }, ['set retry.failures']],
  [{ queues: { 'tenant-*': 10, '*': 1, mail: Infinity }, failures: 50 }, []],
  [{ queues: 'all' }, []],
])('the warnings for a worker with %j are %j', (options, texts) => {
  const kinds = new Map([[kind.name, handledKind(kind, () => undefined, { concurrency: 5 })]])
  const messages = ineffectiveOptions(checkWorkerOptions(options), kinds)
  expect(messages).toEqual(texts.map((text) => expect.stringContaining(text)))
})

test('a worker warns once, at its start', async () => {
  await using t = await manualSetup()
  using seen = notices(t.schema)
  const worker = t.mill.worker({ queues: { deliver: 64 } }).handle(kind, () => undefined)
  await worker.start()
  await worker.start()
  expect(seen.messages).toEqual([expect.stringContaining('Set concurrency: 64')])
})
