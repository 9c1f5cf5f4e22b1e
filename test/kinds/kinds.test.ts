import { expect, test } from 'vitest'
import { defineJob, defineOutbox, typed } from '../../src/index.ts'
import type { HookInput, JobKind, Mill } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import { limitsOf } from './processes.ts'

const nothing = (): undefined => undefined
const input = typed<string>()
const options = {
  queue: 'api',
  cost: 2,
  priority: 1,
  retry: { failures: 1, crashes: 1, backoff: { type: 'fixed', base: 50, cap: 90, jitter: 0 } },
  lease: 9_000,
  timeout: 5_000,
  expires: 60_000,
  keep: { dead: 'forever', completed: 0 },
} as const
const charge = defineJob('charge', {
  ...options,
  input,
  group: (tenant) => tenant,
  dedup: { key: (tenant) => tenant, scope: 'record' },
  limits: { concurrency: 2 },
  signals: { paid: input },
  whenDead: defineJob('refund', { input: typed<HookInput>(), queue: 'refunds' }),
})
const hooks = defineOutbox('hooks', { message: input, key: (key) => key, onDead: 'halt' })

async function declared(mill: Mill, name: string): Promise<JobKind> {
  const kind = await mill.kinds.declared(name)
  if (kind === null) throw new Error(`${name} is not published`)
  return kind
}

test('a started worker has published its kinds and outboxes, and a producer publishes nothing', async () => {
  await using t = await setup()
  await t.mill.enqueue(charge, 'acme')
  expect(await t.mill.kinds.get('charge')).toBeNull()
  expect(await t.mill.kinds.declared('charge')).toBeNull()
  const old = t.mill.worker().handle(defineJob('charge'), nothing)
  await old.start()
  const worker = t.mill.worker().handle(charge, nothing).deliver(hooks, nothing)
  await worker.start()
  expect(await t.mill.kinds.list()).toMatchObject([
    {
      kind: 'charge',
      options,
      computed: ['group', 'dedup'],
      dedup: { scope: 'record' },
      limits: { concurrency: 2 },
      hooks: { whenDead: 'refund' },
      outbox: null,
      workers: [worker.id],
      others: [{ computed: [], workers: [old.id] }],
    },
    { kind: 'hooks', outbox: { onDead: 'halt' }, others: [] },
  ])
})

test('a declared kind stores the same options as the kind in the code', async () => {
  await using t = await setup()
  await t.mill.claim({ kinds: [charge] })
  await t.mill.enqueue(charge, 'acme', { group: 'acme' })
  await t.mill.enqueue(await declared(t.mill, 'charge'), 'acme', { group: 'acme', dedup: 'other' })
  const { rows } = await t.sql.query(
    'select r.queue, r.priority, j.options from jobs j join ready r on r.job_id = j.id',
  )
  expect(rows).toEqual([rows[0], rows[0]])
})

test('a declared kind refuses what needs the code', async () => {
  await using t = await setup()
  const merging = defineJob('merging', { input, dedup: 'key', merge: () => 'keep' })
  await t.mill
    .worker()
    .handle(charge, nothing)
    .handle(merging, nothing)
    .deliver(hooks, nothing)
    .start()
  for (const [name, passed, fix] of [
    ['charge', { dedup: 'key' }, 'Pass group'],
    ['charge', { group: 'acme', dedup: { scope: 'live' } }, 'Pass the dedup key'],
    ['merging', {}, 'defineJob()'],
    ['hooks', { dedup: 'key' }, 'mill.send()'],
  ] as const)
    await expect(t.mill.enqueue(await declared(t.mill, name), 'x', passed)).rejects.toThrow(fix)
})

test('a kind is forgotten with its limits, but only when no worker declares it', async () => {
  await using t = await setup()
  const worker = t.mill.worker().handle(charge, nothing)
  await worker.start()
  await expect(t.mill.kinds.forget('charge')).rejects.toThrow(worker.id)
  await worker.stop()
  expect(await limitsOf(t.mill)).toEqual({ concurrency: 2 })
  expect(await t.mill.kinds.forget('charge', { by: 'ada' })).toBe(true)
  expect(await t.mill.kinds.forget('charge')).toBe(false)
  expect(await t.mill.kinds.list()).toEqual([])
  expect(await limitsOf(t.mill)).toEqual({})
  const { items } = await t.mill.decisions.list().page()
  expect(items[0]).toMatchObject({ what: 'forget-kind', name: 'charge', by: 'ada' })
  expect(items[1]).toMatchObject({
    name: 'api',
    detail: 'limits-removed',
    isDeclared: true,
    by: 'ada',
  })
})
