import { describe, expect, test, vi } from 'vitest'
import { DatabaseError } from '../../../src/errors.ts'
import { defineJob } from 'millrace'
import type { Mill, Run } from 'millrace'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { createLogWriter } from '../../../src/worker/run/services/log-writer.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { fail } from '../../workflows/flows.ts'
import { collect } from '../../support/collect.ts'

const report = defineJob('report', { retry: { backoff: { type: 'fixed', base: 1 } } })

const textsOf = async (mill: Mill, id: string) =>
  (await collect(mill.jobs.log(id))).map(({ text }) => text)

async function start(mill: Mill, handler: (run: Run) => unknown) {
  await mill
    .worker({ grace: 0 })
    .handle(report, async (_input, run) => void (await handler(run)))
    .start()
  return (await mill.enqueue(report)).id
}

test('lines and the progress message are visible while the job runs', async () => {
  await using t = await manualSetup()
  const id = await start(t.mill, (run) => {
    run.log('first')
    run.log('second')
    run.progress(1, 4, 'reading \u0000')
    return new Promise(() => {})
  })
  await until(async () => (await textsOf(t.mill, id)).length > 0)
  t.clock.advance(1_000)
  await until(async () => (await textsOf(t.mill, id)).length === 2)
  const progress = await until(async () => {
    const job = await t.mill.jobs.get(id)
    return job?.state === 'running' && job.progress
  })
  expect(progress).toEqual({ done: 1, total: 4, message: 'reading \uFFFD' })
})

test(
  'the log of all runs is complete when the job has ended, and can be followed by cursor',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await start(t.mill, async (run) => {
      run.defer(() => run.log('deferred'))
      run.log(`run ${run.number}`)
      if (run.number === 1) fail()
    })
    await t.mill.jobs.wait(id)

    const { items } = await t.mill.jobs.log(id).page()
    expect(items.map(({ run, text }) => `${run}: ${text}`)).toEqual([
      '1: run 1',
      '1: deferred',
      '2: run 2',
      '2: deferred',
    ])
    expect((await t.mill.jobs.log(id, { cursor: items[1]?.cursor }).page()).items).toEqual(
      items.slice(2),
    )
    expect((await t.mill.jobs.log(id, { order: 'newest', limit: 1 }).page()).items).toEqual(
      items.slice(3),
    )
  },
)

test('a job keeps its newest 1 000 lines', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const id = await start(t.mill, (run) => {
    for (let n = 1; n <= (run.number === 1 ? 5_000 : 400); n += 1) run.log(`${run.number}.${n}`)
    if (run.number === 1) fail()
  })
  await t.mill.jobs.wait(id)
  const texts = await textsOf(t.mill, id)
  expect([texts.length, texts[0], texts.at(-1)]).toEqual([1_000, '1.4401', '2.400'])
})

test('any value is logged, and none fails the run', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const hostile = {
    [Symbol.for('nodejs.util.inspect.custom')]: () => fail(),
    toString: () => fail(),
  }
  const id = await start(t.mill, ({ log }) => {
    for (const value of ['a\u0000\uD800', 'ä'.repeat(5_000), { n: 1 }, undefined, hostile])
      // @ts-expect-error -- as a JavaScript caller may
      log(value)
  })
  expect((await t.mill.jobs.wait(id)).state).toBe('completed')
  const [odd, long = '', ...rest] = await textsOf(t.mill, id)
  expect([odd, ...rest]).toEqual([
    'a\uFFFD\uFFFD',
    '{ n: 1 }',
    'undefined',
    expect.stringContaining('toString'),
  ])
  expect(Buffer.byteLength(long)).toBeLessThanOrEqual(2_048)
})

test('a run completes although its lines cannot be stored', { tags: ['slow'] }, async () => {
  await using t = await setup()
  await t.sql.query('alter table logs add check (false)')
  const id = await start(t.mill, (run) => run.log('lost'))
  expect((await t.mill.jobs.wait(id)).state).toBe('completed')
})

test(
  'a line after the end of the run is stored, unless the job was deleted',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const runs: Run[] = []
    const worker = t.mill.worker().handle(report, (_input, run) => void runs.push(run))
    await worker.start()
    await t.mill.enqueueMany(report, [undefined, undefined])
    await until(async () => (await t.mill.jobs.count({ state: 'completed' })).value === 2)
    await t.mill.jobs.remove(runs[0]?.id ?? '')

    for (const run of runs) run.log('late')
    await worker.stop()

    expect((await t.sql.query('select job_id from logs')).rows).toEqual([{ job_id: runs[1]?.id }])
  },
)

test('retention deletes the log', { tags: ['slow'] }, async () => {
  await using t = await setup()
  await t.mill.jobs.wait(await start(t.mill, (run) => run.log('a')))
  await until(async () => (await t.mill.jobs.cleanup({ finishedBefore: 0 })).applied)
  expect((await t.sql.query('select from logs')).rowCount).toBe(0)
})

function writerWith(send: () => void = () => {}) {
  const clock = createManualClock(0)
  const sent: number[][] = []
  const onFailure = vi.fn<(error: unknown) => void>()
  const run = async (_statement: unknown, params: Readonly<Record<string, unknown>>) => {
    send()
    sent.push(JSON.parse(String(params['lines'])).map(({ line }: { line: number }) => line))
    return []
  }
  const writer = createLogWriter({ worker: 'w', clock, runner: { run }, onFailure })
  const append = (line: number, id = 'A', message = '') =>
    writer.append({ id, run: 1, line, message })
  return { clock, sent, writer, append, onFailure }
}

describe('the writer', { tags: ['slow'] }, () => {
  test('sends the first line at once, and later ones together', async () => {
    const { clock, sent, append } = writerWith()
    append(1)
    await until(() => sent.length === 1)
    append(2)
    await Promise.resolve()
    append(3)
    clock.advance(200)
    await until(() => sent.length === 2)
    expect(sent).toEqual([[1], [2, 3]])
  })

  test('keeps lines during an outage, and sends them in order', async () => {
    let isDown = true
    const outage = new DatabaseError('down', {
      sqlstate: '57P01',
      statement: null,
      retryable: true,
      outcomeUnknown: false,
    })
    const { clock, sent, writer, append } = writerWith(() => isDown && fail(outage))
    append(1)
    await writer.flush()
    append(2)
    isDown = false
    clock.advance(200)
    await until(() => sent.length > 0)
    expect(sent).toEqual([[1, 2]])
  })

  test('bounds its memory and the size of a statement', async () => {
    const { sent, writer, append, onFailure } = writerWith()
    for (let job = 0; job < 40; job += 1) append(1, `J${job}`, 'x'.repeat(999_000))
    await writer.flush()
    expect([sent.flat().length, onFailure.mock.calls.length]).toEqual([32, 8])
    expect(Math.max(...sent.map((lines) => lines.length))).toBe(2)
  })
})

test('progress that is not finite does not fail the run', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const id = await start(t.mill, (run) => {
    run.progress(Number.NaN, 100)
    run.progress(1, Infinity)
  })
  expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed', failures: 0 })
})
