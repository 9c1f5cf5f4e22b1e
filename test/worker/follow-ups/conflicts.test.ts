import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { HookInput } from 'millrace'
import type { Dedup } from '../../../src/jobs/define/dedup-options.ts'
import { testMill } from 'millrace/testing'
import { collect } from '../../support/collect.ts'
import { poolOfFile } from '../../support/file-database.ts'

const input = typed<string>()
const refund = defineJob('refund', { input: typed<HookInput>() })
const mail = defineJob('mail', { input, dedup: (text) => text.slice(0, 1) })
const charge = defineJob('charge', { carry: { isPaid: false }, whenDead: refund })
const grouped = (dedup: Dedup<string>) =>
  defineJob('invoice', { input, group: (tenant) => tenant, dedup, keep: { completed: '7d' } })

const CONFLICTS = [
  {
    cause: 'its merge function throws',
    kind: defineJob('invoice', {
      input,
      dedup: 'key',
      merge() {
        throw new Error('too large')
      },
    }),
    error: 'too large',
    dedupKey: 'key',
  },
  { cause: 'another group waits', kind: grouped('key'), error: 'another group', dedupKey: 'key' },
  {
    cause: 'another group has a record',
    kind: grouped({ key: 'key', scope: 'record' }),
    error: 'another group',
    dedupKey: null,
  },
]

const ignore = (): void => undefined

async function start() {
  const errors: unknown[] = []
  const logger = {
    debug: ignore,
    info: ignore,
    warn: ignore,
    error: (facts: unknown) => errors.push(facts),
  }
  return { mill: await testMill({ database: await poolOfFile(), logger }), errors }
}

test.each(CONFLICTS.flatMap((each) => ['return', 'transaction'].map((end) => ({ ...each, end }))))(
  'a follow-up becomes a separate job if $cause, and the parent completes once ($end)',
  async ({ kind, error, dedupKey, end }) => {
    const started = await start()
    await using mill = started.mill
    await mill.enqueue(kind, 'a')
    const { id } = await mill.enqueue(charge)
    let charges = 0
    await mill.drain(
      defineHandlers().handle(charge, async (_, run) => {
        charges += 1
        await run.enqueue(mail, 'x1', { name: 'first' })
        await run.enqueue(kind, 'b', { name: 'invoice' })
        await run.enqueue(mail, 'x2', { name: 'last' })
        if (end === 'transaction') await run.transaction(() => Promise.resolve())
      }),
    )
    expect([charges, (await mill.jobs.get(id))?.state]).toEqual([1, 'completed'])
    expect(await mill.enqueued(refund)).toEqual([])
    expect(await mill.enqueued(mail)).toEqual(['x2'])
    const jobs = await collect(mill.jobs.list({ kind: 'invoice' }))
    expect(Object.fromEntries(jobs.map((job) => [job.input, job.dedupKey ?? null]))).toEqual({
      a: 'key',
      b: dedupKey,
    })
    expect(started.errors).toMatchObject([
      { job: id, kind: 'invoice', error: expect.stringContaining(error) },
    ])
  },
)

test.each([
  [false, ['a', 'b']],
  [true, ['b']],
])('a saved follow-up keeps acrossGroups: %s', async (acrossGroups, expected) => {
  await using mill = (await start()).mill
  const kind = grouped({ key: 'key', acrossGroups })
  await mill.enqueue(kind, 'a')
  await mill.enqueue(charge)
  const handlers = defineHandlers().handle(charge, async (_, run) => {
    if (run.carry.isPaid) return
    await run.enqueue(kind, 'b', { name: 'invoice' })
    run.carry.isPaid = true
    throw new Error('try again')
  })
  await mill.drain(handlers, { for: '1h' })
  expect((await mill.enqueued(kind)).toSorted()).toEqual(expected)
})

test('a follow-up gets a new id if a job of another kind has its own', async () => {
  const started = await start()
  await using mill = started.mill
  const { id } = await mill.enqueue(charge)
  await mill.drain(
    defineHandlers().handle(charge, (_, run) => run.enqueue(mail, 'x', { name: 'mail', id })),
  )
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
  expect(await mill.enqueued(mail)).toEqual(['x'])
  expect(started.errors).toMatchObject([
    { job: id, error: expect.stringContaining('with this id') },
  ])
})
