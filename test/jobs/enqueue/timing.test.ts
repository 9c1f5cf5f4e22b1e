import { expect, test } from 'vitest'
import {
  defineHandlers,
  defineJob,
  defineOutbox,
  InvalidOptionError,
  RetryIn,
  typed,
} from 'millrace'
import type { EnqueueOptions, KeepOptions, Run } from 'millrace'
import { testMill } from 'millrace/testing'
import type { Dedup } from '../../../src/jobs/define/dedup-options.ts'
import type { Merge } from '../../../src/jobs/define/merge-rule.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { countRows, manualSetup, NOON, setup } from '../../support/mill.ts'
import { deploys } from '../../workflows/deploys.ts'
import { child } from '../../workflows/flows.ts'
import type { Flow } from '../../workflows/flows.ts'
import { addJob, publish } from '../add-job/calls.ts'

const input = typed<number>()
const key = 'k'
const at = new Date(NOON + 86_400_000)
const FAR = new Date('2100-01-01')
const BOTH_CURES = /'earlier'.*may run before.*'new'.*moves to/

type Rule = {
  readonly dedup: Dedup<number>
  readonly merge?: Merge<number, undefined>
  readonly keep?: KeepOptions
}

const REPLACING: readonly Rule[] = [
  { dedup: key },
  { dedup: { key, keepBackoff: true } },
  { dedup: { key, scope: 'live' } },
  { dedup: { key, scope: 'live', rerun: true } },
  { dedup: key, merge: () => 'keep' },
]

const OTHERS: readonly Rule[] = [
  { dedup: { key, due: 'earlier' } },
  { dedup: { key, due: 'new' } },
  { dedup: { key, scope: 'record' }, keep: { completed: '7d' } },
  { dedup: { key, throttle: '1m' } },
  { dedup: { key, debounce: '1m' } },
  { dedup: key, merge: 'keep' },
  { dedup: key, merge: 'independent' },
]

test('a call with at whose key can replace a job needs due, also without a job or in the past', async () => {
  await using t = await manualSetup()
  await t.sql.query('begin')
  for (const rule of REPLACING) {
    const kind = defineJob('post', { input, ...rule })
    for (const producer of [t.mill, t.mill.in(t.sql)]) {
      await expect(producer.enqueue(kind, 1, { at })).rejects.toThrow(BOTH_CURES)
      await expect(producer.enqueue(kind, 1, { at: new Date(0) })).rejects.toThrow(BOTH_CURES)
      const bulk = producer.enqueueMany(kind, [1, 2], (n) => (n === 2 ? { at } : {}))
      await expect(bulk).rejects.toThrow(InvalidOptionError)
    }
  }
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 0 })
  await t.sql.query('commit')
})

test('the other rules of keys take at, and every rule takes a delay', async () => {
  await using t = await manualSetup()
  for (const [index, rule] of OTHERS.entries()) {
    const { id } = await t.mill.enqueue(defineJob(`a${index}`, { input, ...rule }), 1, { at })
    expect(await t.mill.jobs.get(id)).toMatchObject({ dueAt: at })
  }
  for (const [index, rule] of REPLACING.entries()) {
    const kind = defineJob(`b${index}`, { input, ...rule })
    const { id } = await t.mill.enqueue(kind, 1, { delay: '2d' })
    await t.mill.enqueue(kind, 2, { at, dedup: { due: 'earlier' } })
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  }
})

test('add_job needs dedup_due with due_at if it can replace a job', async () => {
  await using t = await setup()
  await publish(t, [
    defineJob('post', { dedup: key, keep: { completed: '7d' } }),
    defineJob('remind', { dedup: { key, due: 'earlier' } }),
    defineJob('save', { dedup: { key, debounce: '1s' } }),
  ])
  for (const named of [{ due_at: FAR }, { due_at: new Date(0), dedup_scope: 'live' }]) {
    await expect(addJob(t.sql, 'post', named)).rejects.toMatchObject({
      code: '22023',
      hint: expect.stringMatching(BOTH_CURES),
    })
  }
  for (const named of [{ dedup_due: 'new' }, { on_duplicate: 'keep' }, { dedup_scope: 'record' }])
    await addJob(t.sql, 'post', { due_at: FAR, ...named })
  for (const kind of ['remind', 'save']) await addJob(t.sql, kind, { due_at: FAR })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 3 })
})

test('a child takes at and a short expiry, because the key of its kind does not apply', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const parent = defineJob('parent')
  const keyed = defineJob('keyed', { dedup: key })
  const debounced = defineJob('debounced', { dedup: { key, debounce: '1h' } })
  const handlers = defineHandlers()
    .handle(keyed, () => {})
    .handle(debounced, () => {})
    .handle(parent, async (_input, run) => {
      await run.call(keyed, undefined, { at: new Date(0), dedup: null })
      await run.call(debounced, undefined, { expires: '1m', dedup: null })
    })
  const { id } = await mill.enqueue(parent)
  await mill.drain(handlers)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})

const NEVER_RUNS = /"expires" got "3600000ms".*would never run/

test('a duration in expires must end after the job is due, wherever it is set', async () => {
  await using t = await manualSetup()
  const { mill } = t
  await mill.queues.set('brief', { expires: '1h' })
  const mail = defineJob('mail')
  const calls: readonly EnqueueOptions[] = [
    { expires: '1h', delay: '1h' },
    { expires: '1h', at },
    { queue: 'brief', delay: '2h' },
  ]
  for (const options of calls) {
    await expect(mill.enqueue(mail, undefined, options)).rejects.toThrow(NEVER_RUNS)
    await expect(mill.enqueueMany(mail, [undefined], options)).rejects.toThrow(NEVER_RUNS)
  }
  const save = defineJob('save', { expires: '1h', dedup: { key, debounce: '2h' } })
  await expect(mill.enqueue(save)).rejects.toThrow(NEVER_RUNS)
  await expect(mill.schedule('s', { kind: save, every: '1d' })).rejects.toThrow(NEVER_RUNS)
  const outbox = defineOutbox('outbox', {
    message: input,
    key: String,
    onDead: 'continue',
    queue: 'brief',
  })
  await expect(mill.send(outbox, 1, { delay: '2h' })).rejects.toThrow(NEVER_RUNS)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 0 })

  await mill.enqueue(mail, undefined, { queue: 'brief', delay: 3_599_999 })
  await mill.enqueue(mail, undefined, { queue: 'brief', delay: '2h', expires: new Date(0) })
  const dedup = { key, debounce: '2h', atMost: '30m' } as const
  await mill.enqueue(defineJob('capped', { expires: '1h', dedup }))
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 3 })
})

test('add_job refuses such a duration too, and accepts any expires_at', async () => {
  await using t = await setup()
  await t.mill.queues.set('brief', { expires: '1h' })
  await publish(t, [
    defineJob('mail'),
    defineJob('save', { expires: '1h', dedup: { key, debounce: '2h' } }),
    defineJob('capped', { expires: '1h', dedup: { key, debounce: '2h', atMost: '30m' } }),
  ])
  for (const [kind, named] of [
    ['mail', { due_at: FAR, options: { expires: '1h' } }],
    ['mail', { due_at: FAR, queue: 'brief' }],
    ['save', {}],
  ] as const)
    await expect(addJob(t.sql, kind, named)).rejects.toThrow("invalid expires '3600000ms'")
  await addJob(t.sql, 'mail', { due_at: FAR, queue: 'brief', expires_at: new Date(0) })
  await addJob(t.sql, 'mail', { queue: 'brief' })
  await addJob(t.sql, 'capped')
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 3 })
})

const LATE = { delay: '2h', expires: '1h' } as const

test.each<[string, string, (run: Run<Flow>) => unknown]>([
  ['missing-due', 'enqueue', (run) => run.enqueue(child, 1, { at, dedup: key })],
  ['expires-before-due', 'enqueue', (run) => run.enqueue(child, 1, LATE)],
  ['expires-before-due', 'call', (run) => run.call(child, 1, LATE)],
])('%s in run.%s refuses the run, also if the handler catches it', async (code, _method, use) => {
  await using t = await deploys()
  const running = t.run(async (run) => {
    try {
      await use(run)
    } catch {}
  })
  await expect(running).rejects.toThrow(`Refused '${code}'`)
  expect(await t.mill.jobs.get(t.id)).toMatchObject({ state: 'pending', failures: 0 })
})

test('a follow-up with at and without due that release 0.7.0 has saved is written', async () => {
  await using t = await setup()
  const parent = defineJob('parent', { carry: 0 })
  const { id } = await t.mill.enqueue(parent)
  const worker = t.mill.worker().handle(parent, async (_input, run) => {
    if (run.carry > 0) return
    await run.enqueue(child, 1, { name: 'next', at: FAR, dedup: { key, due: 'earlier' } })
    run.carry = 1
    await run.checkpoint()
    const { rowCount } = await t.sql.query(
      `update follow_ups set calls = replace(calls::text, ',"due":"earlier"', '')::json where calls::text like '%"due"%'`,
    )
    if (rowCount === 1) throw new RetryIn(0)
  })
  await worker.start()
  expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed', run: 2 })
  const { items } = await t.mill.jobs.list({ kind: child }).page()
  expect(items).toMatchObject([{ dueAt: FAR }])
})
