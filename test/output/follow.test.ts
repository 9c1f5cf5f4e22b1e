import { expect, expectTypeOf, test } from 'vitest'
import { ClosedError, defineJob, defineHandlers, GiveUp, jsonOf, typed } from 'millrace'
import type { FollowEvent } from 'millrace'
import { runHandler, testMill } from 'millrace/testing'
import { collect } from '../support/collect.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { fail } from '../workflows/flows.ts'
import { keptOf, outputOf, report, start, untilRead } from './reports.ts'

test.each(['listen', 'poll'] as const)(
  'chunks arrive live and unchanged, and every cursor resumes, with %s',
  async (wake) => {
    await using t = await setup({ wake })
    const chunks = ['a\u0000\uD800', { '\u0000': '"]]\n\\' }, null, [1], 'x'.repeat(50_000), 'last']
    const id = await start(t.mill, async (run) => {
      chunks.forEach(run.emit)
      await untilRead(t.mill, run.id, 'last')
    })
    const events = await collect(t.mill.jobs.follow(report, id))
    expect(keptOf(events)).toEqual(chunks)
    for (const [index, { cursor }] of events.entries())
      expect(keptOf(await collect(t.mill.jobs.follow(id, { after: cursor })))).toEqual(
        chunks.slice(index + 1),
      )
    expect(await collect(t.mill.jobs.log(id))).toEqual([])
  },
)

test(
  'the end has the state and the last progress, also for a late reader',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await start(t.mill, (run) => {
      run.progress(3, 4, 'nearly')
      throw new GiveUp('no')
    })
    await t.mill.jobs.wait(id)
    const progress = { done: 3, total: 4, message: 'nearly' }
    expect(await collect(t.mill.jobs.follow(id))).toMatchObject([
      { type: 'progress', progress },
      { type: 'end', state: 'dead', reason: 'gave-up', progress, isTruncated: false },
    ])
  },
)

test(
  'a reader ends if its job is removed, unknown, of another kind, or replaced by one with its id',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await start(t.mill, (run) => {
      run.emit(1)
      return run.pause({ for: '1h' })
    })
    const removed = { type: 'end', state: 'removed' }
    expect(await collect(t.mill.jobs.follow(defineJob('other'), id))).toMatchObject([removed])
    const events: FollowEvent[] = []
    for await (const event of t.mill.jobs.follow(id))
      if (events.push(event) === 1) await until(async () => (await t.mill.jobs.remove(id)).applied)
    expect(events).toMatchObject([{ data: 1 }, removed])
    for (const unknown of [id, '\u0000'])
      expect(await collect(t.mill.jobs.follow(unknown))).toMatchObject([removed])
    await t.mill.enqueue(report, undefined, { id })
    expect(await collect(t.mill.jobs.follow(id, { after: events[0]?.cursor }))).toMatchObject([
      removed,
    ])
  },
)

test(
  'a waiting reader stops at its signal, at return, and when the client closes',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(report)
    expect(() => t.mill.jobs.follow(id, { after: 'nonsense' })).toThrow('cursor')
    const closed = collect(t.mill.jobs.follow(id)).catch((error: unknown) => error)
    const iterator = t.mill.jobs.follow(id)[Symbol.asyncIterator]()
    const next = iterator.next()
    expect(await collect(t.mill.jobs.follow(id, { signal: AbortSignal.timeout(20) }))).toEqual([])
    await iterator.return?.()
    expect((await next).done).toBe(true)
    await t.mill.close()
    expect(await closed).toBeInstanceOf(ClosedError)
  },
)

test('readers are told of the size limit, and hold only one page', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const id = await start(t.mill, (run) => {
    for (let n = 0; n < 100; n += 1) run.emit('x'.repeat(200_000))
  })
  const events = await collect(t.mill.jobs.follow(id))
  expect(events.slice(80)).toMatchObject([
    { type: 'truncated', maxBytes: 16_000_000 },
    { state: 'completed', isTruncated: true },
  ])
  const types = []
  for await (const { type } of t.mill.jobs.follow(id))
    if (types.push(type) === 1) await t.mill.jobs.remove(id)
  expect(types).toEqual(['data', 'data', 'end'])
})

test('the jobs of a batch have their own output', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const kind = defineJob('many', { input: typed<number>(), output: typed<number>() })
  const jobs = await t.mill.enqueueMany(kind, [1, 2])
  await t.mill
    .worker()
    .handleMany(kind, (batch) => batch.forEach(({ input, run }) => run.emit(input)), { size: 2 })
    .start()
  expect(await Promise.all(jobs.map(({ id }) => outputOf(t.mill, id)))).toEqual([[1], [2]])
})

test(
  'transactions emit on the embedded database of the testing kit',
  { tags: ['slow'] },
  async () => {
    const list = defineHandlers().handle(report, async (_input, run) => {
      const write = async (): Promise<void> => {
        run.emit(run.number)
        if (run.number === 1) fail()
      }
      run.emit('before')
      await (run.priority === 0 ? run.transaction('step', write) : run.transaction(write))
    })
    await using mill = await testMill()
    const jobs = [
      await mill.enqueue(report),
      await mill.enqueue(report, undefined, { priority: 0 }),
    ]
    const outputs = Promise.all(jobs.map(({ id }) => outputOf(mill, id)))
    await mill.drain(list, { for: '1m' })
    expect(await outputs).toEqual([
      ['before', 2],
      ['before', 2],
    ])
  },
)

test('runHandler reports typed chunks, and invalid calls', { tags: ['slow'] }, async () => {
  const dated = defineJob('dated', { output: jsonOf<Date>() })
  const silent = defineJob('silent')
  const list = defineHandlers()
    .handle(dated, (_input, run) => run.emit(new Date(0)))
    // @ts-expect-error -- the kind has no output
    .handle(silent, (_input, run) => run.emit('a'))
    .handle(report, (_input, run) => run.emit('x'.repeat(300_000)))
  const { output } = await runHandler(list, dated)
  expectTypeOf(output).toEqualTypeOf<readonly string[] | undefined>()
  expect(output).toEqual(['1970-01-01T00:00:00.000Z'])
  expect((await runHandler(list, silent)).error?.message).toContain('Add output')
  expect((await runHandler(list, report)).error?.name).toBe('PayloadTooLargeError')
  expect(() => defineJob('child', { emitTo: 'parent' })).toThrow('together with output')
})

test(
  'a job that never ran ends as cancelled, superseded or expired',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(report)
    await t.mill.jobs.cancel(id)
    const events = t.mill.jobs.follow(id)
    expect(await collect(events)).toMatchObject([
      { state: 'cancelled', reason: null, progress: null },
    ])
    await t.sql.query('update finished set superseded_by = job_id')
    expect(await collect(events)).toMatchObject([{ state: 'cancelled', reason: 'superseded' }])
    await t.sql.query(`update finished set state = 'dead', reason = 'expired'`)
    expect(await collect(events)).toMatchObject([{ state: 'dead', reason: 'expired' }])
  },
)
