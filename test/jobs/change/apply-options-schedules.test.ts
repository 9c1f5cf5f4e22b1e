import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, typed } from '../../../src/index.ts'
import type { HookInput, JobKind } from '../../../src/index.ts'
import { DEFAULT_RETRY } from '../../support/default-retry.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const input = typed<string>()
const before = defineJob('digest', { input })
const moved = defineJob('digest', { input, queue: 'mail' })
const after = defineJob('digest', {
  input,
  queue: 'mail',
  group: (tenant) => tenant,
  retry: { failures: 3 },
  timeout: '5s',
  whenDead: defineJob('alert', { input: typed<HookInput>() }),
})
const daily = { every: '24h', kind: before, input: 'acme' } as const
const SCHEDULES = { schedules: true }
const SLOW = { tags: ['slow'] }

async function stored({ sql }: Setup, name = 'a'): Promise<Record<string, unknown>> {
  return (await sql.query('select * from schedules where schedule = $1', [name])).rows[0]
}

async function nextJob({ mill }: Setup, name = 'a') {
  return mill.jobs.get((await mill.schedules.runNow(name)).id)
}

/** A kind whose schema performs the action once, between the read and the write of a schedule. */
function interruptedBy(action: () => Promise<unknown>): JobKind {
  let done: Promise<boolean> | undefined
  return defineJob('digest', {
    input: z.string().refine(() => (done ??= action().then(() => true))),
    queue: 'mail',
    group: (tenant) => tenant,
  })
}

test('a schedule gets the options of a new one, and keeps its times and what its call passed', async () => {
  await using t = await manualSetup()
  const call = { ...daily, timeout: '1m', dedup: 'k', priority: 1 } as const
  await t.mill.schedule('a', call)
  await t.mill.schedule('fresh', { ...call, kind: after })
  await t.mill.schedule('other', { every: '1h', kind: defineJob('other'), overlap: 'allow' })
  t.clock.advance(1_000)

  const preview = await t.mill.jobs.applyOptions(after, {}, { ...SCHEDULES, dryRun: true })
  const { schedules } = await t.mill.jobs.applyOptions(after, {}, SCHEDULES)

  expect(schedules).toMatchObject({ matched: 2, applied: 1, keptChosen: 2, changes: { queue: 1 } })
  expect(preview.schedules).toEqual({ ...schedules, applied: 0 })
  expect(await stored(t)).toEqual({ ...(await stored(t, 'fresh')), schedule: 'a', revision: 2 })
  expect(await nextJob(t)).toMatchObject({ queue: 'mail', group: 'acme' })
})

test('without the option, a warning names an outdated schedule, and its advice silences it', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.mill.schedule('a', daily)
  await t.mill.schedule('chosen', { ...daily, queue: 'slow' })
  expect(await t.mill.jobs.applyOptions(moved)).not.toHaveProperty('schedules')
  expect(await stored(t)).toMatchObject({ queue: 'default' })
  t.clock.advance(600_000)
  await t.mill.jobs.applyOptions(moved, {}, SCHEDULES)
  await t.mill.jobs.applyOptions(moved)
  expect(log.facts).toMatchObject([{ code: 'outdated-schedules', schedule: 'a' }])
  expect(await nextJob(t)).toMatchObject({ queue: 'mail' })
  expect(await nextJob(t, 'chosen')).toMatchObject({ queue: 'slow' })
})

test('the search for that warning is limited, and an abort during it keeps the result', async () => {
  await using t = await manualSetup()
  let onRead: (() => void) | undefined
  const kind = defineJob('digest', {
    input: z.string().refine(() => {
      onRead?.()
      return true
    }),
    group: (tenant) => tenant,
  })
  await Promise.all(
    Array.from({ length: 101 }, (_, n) => t.mill.schedule(`user/${n}`, { ...daily, kind })),
  )
  using statements = watchStatements(t.schema)

  onRead = () => t.clock.advance(10)
  await t.mill.jobs.applyOptions(kind)
  expect(statements.count('read_schedule_jobs')).toBe(1)

  const controller = new AbortController()
  onRead = () => controller.abort()
  const result = await t.mill.jobs.applyOptions(kind, {}, { signal: controller.signal })
  expect(result).toMatchObject({ matched: 0 })
  expect(controller.signal.aborted).toBe(true)
})

test('a schedule stays in a paused queue, and at most once unless forced', async () => {
  await using t = await manualSetup()
  const apply = async (force: boolean) =>
    (await t.mill.jobs.applyOptions(moved, {}, { ...SCHEDULES, force })).schedules
  const retry = { failures: 1, crashes: 1 }
  await t.mill.schedule('a', { ...daily, kind: defineJob('digest', { input, retry }) })
  await t.mill.queues.pause('default')
  expect(await apply(true)).toMatchObject({ applied: 0, paused: 1 })
  await t.mill.queues.resume('default')
  expect(await apply(false)).toMatchObject({ applied: 1, keptAtMostOnce: 1 })
  expect(await stored(t)).toMatchObject({ queue: 'mail', options: retry })
  await apply(true)
  expect(await stored(t)).toMatchObject({ options: DEFAULT_RETRY })
})

test('filters select schedules, and restrictions for jobs alone are rejected', async () => {
  await using t = await manualSetup()
  const { applyOptions } = t.mill.jobs
  await t.mill.schedule('a', daily)
  await t.mill.schedule('b', { ...daily, queue: 'slow', group: 'acme' })
  for (const filter of [{ queue: 'slow' }, { group: 'acme' }, { schedule: 'b' }])
    expect((await applyOptions(moved, filter, SCHEDULES)).schedules?.matched).toBe(1)
  await expect(applyOptions(moved, { state: 'dead' }, SCHEDULES)).rejects.toThrow('only to jobs')
  await expect(applyOptions(moved, {}, { ...SCHEDULES, limit: 1 })).rejects.toThrow('only to jobs')
  // @ts-expect-error -- a variable that is not set
  await expect(applyOptions(moved, { group: undefined }, SCHEDULES)).rejects.toThrow('pass a value')
  expect(await stored(t)).toMatchObject({ revision: 1 })
})

test('all pages are updated, and an unreadable schedule is reported', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('a', { ...daily, input: '' })
  await Promise.all(Array.from({ length: 101 }, (_, n) => t.mill.schedule(`user/${n}`, daily)))
  const { schedules } = await t.mill.jobs.applyOptions(after, {}, SCHEDULES)
  expect(schedules).toMatchObject({ applied: 101, unreadable: 1, errors: [{ name: 'a' }] })
})

test.for([false, true])(
  'a concurrent registration is kept (removed first: %s)',
  async (isRemoved) => {
    await using t = await setup()
    await t.mill.schedule('a', daily)
    const kind = interruptedBy(async () => {
      if (isRemoved) await t.mill.schedules.remove('a')
      await t.mill.schedule('a', { ...daily, input: 'new', queue: 'slow' })
    })
    const { schedules } = await t.mill.jobs.applyOptions(kind, {}, SCHEDULES)
    expect(schedules).toMatchObject({ matched: 1, applied: 1 })
    expect(await nextJob(t)).toMatchObject({ input: 'new', queue: 'slow', group: 'new' })
  },
)

test('a schedule that a transaction has locked is updated after the commit', SLOW, async () => {
  await using t = await setup()
  await t.mill.schedule('a', daily)
  using statements = watchStatements(t.schema)
  await t.sql.query('begin')
  await t.mill.in(t.sql).schedule('a', { ...daily, input: 'new' })
  const result = t.mill.jobs.applyOptions(after, {}, SCHEDULES)
  await until(() => statements.count('read_schedule_jobs') > 1)
  await t.sql.query('commit')
  await result
  expect(await nextJob(t)).toMatchObject({ queue: 'mail', group: 'new' })
})

test('a concurrent fire is kept, and its job is updated too', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('a', { ...daily, every: '1s', overlap: 'allow' })
  t.clock.advance(1_000)
  const worker = t.mill.worker().handle(defineJob('other'), () => {})
  const kind = interruptedBy(() => worker.run({ until: 'idle' }))
  const result = await t.mill.jobs.applyOptions(kind, {}, SCHEDULES)
  expect(result).toMatchObject({ applied: 1, schedules: { applied: 1 } })
  expect(await stored(t)).toMatchObject({ next_fire_at: new Date(t.clock.now() + 1_000) })
})
