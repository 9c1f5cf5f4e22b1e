import { expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from '../../../src/index.ts'
import type { HookInput, JobKind, Mill } from '../../../src/index.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { watchStatements } from '../../support/statements.ts'

const input = typed<number>()
const hook = defineJob('hook', { input: typed<HookInput>() })
const bare = defineJob('sync', { input })
const limited = { queue: 'api', limits: { concurrency: 5 } }
const once = { retry: { failures: 1, crashes: 1 } }
const perGroup = { queue: 'default', limits: { perGroup: { concurrency: 5 } } }
const rate = { queue: 'default', limits: { rate: { limit: 100, per: 1_000, burst: 100 } } }
const noop = (): void => undefined

function work(mill: Mill, kind: JobKind): Promise<void> {
  return mill.worker({ queues: 'all' }).handle(kind, noop).run({ until: 'idle' })
}

test.for([
  ['the queue with its limits', limited],
  ['the group', { ...perGroup, group: (n: number) => `t${n}` }],
  ['the cost', { ...rate, cost: 2 }],
  ['the timeout', { timeout: 5_000 }],
  ['the timeout', { timeout: (n: number) => n * 5_000 }],
  ['the hook whenDead', { whenDead: hook }],
  ['the hook whenCancelled', { whenCancelled: hook }],
  ['retry.failures: 1', once],
  ['retry.crashes: 1', { retry: { crashes: 1 } }],
] as const)('a worker warns once about jobs without %s', async ([text, options]) => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  const kind = defineJob('sync', { input, ...options })
  await t.mill.enqueue(kind, 1)
  const jobs = await t.mill.enqueueMany(bare, [2, 3])
  await work(t.mill, kind)
  expect(log.messages).toEqual([expect.stringContaining(`declares: ${text}`)])
  expect(log.messages[0]).toContain('millrace jobs apply-options sync')
  expect(jobs.map(({ id }) => id)).toContain(log.facts[0]?.['job'])
})

test('exceptions that a call has chosen cause no warning, and hide no other problem', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  const kind = defineJob('sync', { input, ...limited, ...once })
  await t.mill.enqueue(kind, 1, { queue: 'default', retry: { failures: 10, crashes: 2 } })
  await work(t.mill, kind)
  expect(log.messages).toEqual([])
  await t.mill.enqueue(bare, 1, { queue: 'urgent' })
  await work(t.mill, kind)
  expect(log.messages).toEqual([expect.stringContaining('declares: retry.failures: 1')])
})

test('a function that returns no option, or throws in the worker, causes no warning', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  const kind = defineJob('sync', {
    input,
    timeout: () => undefined,
    retry() {
      throw new Error('no request')
    },
  })
  const { id } = await t.mill.enqueue(bare, 1)
  await work(t.mill, kind)
  expect(log.messages).toEqual([])
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})

test('batch handlers, outboxes and mill.claim warn too', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  const kind = defineJob('sync', { input, timeout: '1m', ...once })
  await t.mill.enqueueMany(bare, [1, 2, 3, 4])
  await t.mill.send(defineOutbox('out', { message: input }), 1)
  await t.mill.claim({ kinds: [kind], limit: 2 })
  expect(log.messages).toEqual([expect.not.stringContaining('timeout')])
  await t.mill
    .worker()
    .handleMany(kind, noop, { size: 5 })
    .deliver(defineOutbox('out', { message: input, ...once }), noop)
    .run({ until: 'idle' })
  expect(log.facts.map((facts) => String(facts['kind'])).toSorted()).toEqual([
    'out',
    'sync',
    'sync',
  ])
})

test.for([
  ['queue', 'api'],
  ['priority', 1],
  ['keep', { dead: '1h' }],
  ['expires', '1h'],
  ['dedup', String],
] as const)(
  'only jobs from the SQL function enqueue cause a warning about %s',
  { tags: ['slow'] },
  async ([option, value]) => {
    await using t = await setup()
    const kind: JobKind = defineJob('sync', { input, retry: { failures: 3 }, [option]: value })
    const { id } = await t.mill.enqueue(kind, 1)
    using log = notices(t.schema)
    const warnings = () => log.messages.filter((text) => text.includes('runs without'))
    await work(t.mill, kind)
    const copy = await t.mill.jobs.copy(id)
    await t.mill.jobs.reschedule(copy.id, { priority: 5 })
    await work(t.mill, kind)
    expect(warnings()).toEqual([])
    await t.sql.query(`select enqueue('sync', '2'), enqueue('sync', '3')`)
    await work(t.mill, kind)
    expect(warnings()).toEqual([expect.stringMatching(`declares: ${option}[.].*add_job`)])
  },
)

test.for([
  ['retry', { failures: 3 }],
  ['lease', '5m'],
] as const)(
  'a job from the SQL function enqueue causes a warning about %s only if it is older than the declaration',
  { tags: ['slow'] },
  async ([option, value]) => {
    await using t = await setup()
    using log = notices(t.schema)
    const kind: JobKind = defineJob('sync', { input, [option]: value })
    for (let round = 0; round < 2; round += 1) {
      await t.sql.query(`select enqueue('sync', '1')`)
      await work(t.mill, kind)
      expect(log.messages).toEqual([expect.stringContaining(`declares: ${option}.`)])
    }
  },
)

test.for([
  [0, { queue: 'api', priority: 1, group: String }],
  [1, { expires: '1h' }],
] as const)(
  'the check of typed jobs takes %i statements a minute with %o',
  { tags: ['slow'] },
  async ([count, options]) => {
    await using t = await manualSetup()
    const kind = defineJob('sync', { input, ...options })
    await t.mill.enqueueMany(kind, [1, 2, 3])
    using statements = watchStatements(t.schema)
    await work(t.mill, kind)
    expect(statements.count('check_bare_job')).toBe(count)
  },
)

test('a call that passes the default priority causes no warning', { tags: ['slow'] }, async () => {
  await using t = await setup()
  using log = notices(t.schema)
  const kind = defineJob('sync', { input, priority: 1 })
  await t.mill.enqueue(kind, 1, { priority: 5 })
  await work(t.mill, kind)
  await t.sql.query(`select add_job('sync', '1', priority => 5)`)
  await work(t.mill, kind)
  expect(log.messages).toEqual([])
})
