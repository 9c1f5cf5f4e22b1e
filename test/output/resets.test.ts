import { expect, test } from 'vitest'
import { defineJob, GiveUp, RateLimited, typed } from 'millrace'
import { collect } from '../support/collect.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { fail } from '../workflows/flows.ts'
import { keptOf, OPTIONS, outputOf, start, takeLease, untilRead } from './reports.ts'

const output = typed<unknown>()
const counting = defineJob('counting', { ...OPTIONS, output, carry: 0 })
const section = defineJob('section', {
  ...OPTIONS,
  input: typed<number>(),
  output,
  emitTo: 'parent',
})

test('a failed attempt is discarded, and a parallel step stays', async () => {
  await using t = await setup()
  const id = await start(t.mill, (run) =>
    Promise.all([
      run.step('a', () => run.emit('a')),
      run.step(
        'b',
        (_key, { attempt }) => {
          run.emit(`b${attempt}`)
          if (attempt === 1) fail()
        },
        OPTIONS,
      ),
    ]),
  )
  expect(await outputOf(t.mill, id)).toEqual(['a', 'b2'])
})

test('an attempt that has timed out emits nothing more', async () => {
  await using t = await setup()
  const id = await start(t.mill, async (run) => {
    const slow = run.step(
      'slow',
      async () => {
        run.emit('early')
        await untilRead(t.mill, run.id, 'fallback')
        run.emit('late')
        resume()
      },
      { timeout: 10, retry: { failures: 1 } },
    )
    let resume!: () => void
    const resumed = new Promise<void>((resolve) => (resume = resolve))
    await slow.catch(() => run.emit('fallback'))
    await resumed
  })
  expect(await outputOf(t.mill, id)).toEqual(['fallback'])
})

test('after a lost lease, only the unrecorded step is discarded, and the old run stores nothing', async () => {
  await using t = await setup()
  const id = await start(t.mill, async (run) => {
    run.emit('start')
    await run.step('a', () => run.emit('a'))
    run.emit('between')
    await run.step('b', async () => {
      run.emit(`b${run.number}`)
      await untilRead(t.mill, run.id, `b${run.number}`)
      if (run.number > 1) return
      await takeLease(t, run.id)
      run.emit('zombie')
    })
  })
  const events = await collect(t.mill.jobs.follow(id))
  expect(events.map((e) => (e.type === 'data' ? e.data : e.type)).join(' ')).toBe(
    'start a between b1 reset b2 end',
  )
  expect(keptOf(events)).toEqual(['start', 'a', 'between', 'b2'])
})

test('a replay emits nothing again, also with a changing chunk, an added step and a renamed one', async () => {
  await using t = await setup()
  const id = await start(t.mill, async (run) => {
    run.emit(`run ${run.number}`)
    await run.step(
      run.number === 1 ? 'a' : 'b',
      () => run.emit('a'),
      run.number === 1 ? {} : { renamedFrom: 'a' },
    )
    run.emit('tick')
    if (run.number > 1) await run.step('added', () => run.emit('added'))
    run.emit('tick')
    if (run.number < 3) return run.pause({ for: 1 })
    return run.emit('tick')
  })
  const events = await collect(t.mill.jobs.follow(id))
  expect(keptOf(events)).toEqual(['run 1', 'a', 'tick', 'tick', 'added', 'tick'])
  expect(events).toHaveLength(7)
})

test('a job without steps keeps the runs that pause, restart or complete', async () => {
  await using t = await setup()
  const id = await start(t.mill, (run) => {
    run.emit(run.number)
    if (run.number === 1) fail()
    if (run.number === 3) throw new RateLimited(1)
    if (run.number === 4) return run.restart()
    return run.number < 7 && run.pause({ for: 1 })
  })
  expect(await outputOf(t.mill, id)).toEqual([2, 4, 5, 6, 7])
})

test.each(['failure', 'crash'])(
  'a saved carry keeps the chunks that it covers after a %s',
  async (cause) => {
    await using t = await setup()
    const id = await start(
      t.mill,
      async (run) => {
        for (let n = Number(run.carry); n < 6; n += 1) {
          run.emit(n)
          if (n === 4 && run.number === 1) {
            await untilRead(t.mill, run.id, 4)
            if (cause === 'crash') await takeLease(t, run.id)
            fail()
          }
          run.carry = n + 1
          if (n === 1) await run.checkpoint()
        }
      },
      counting,
    )
    expect(await outputOf(t.mill, id)).toEqual([0, 1, 2, 3, 4, 5])
  },
)

test('a shutdown discards the interrupted run', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const id = await start(other.mill, (run) => new Promise(() => run.emit('first')))
  await untilRead(t.mill, id, 'first')
  await other.mill.close()
  await start(t.mill, (run) => run.emit('second'))
  expect(await outputOf(t.mill, id)).toEqual(['second'])
})

test('a restart keeps the chunks of its steps', async () => {
  await using t = await setup()
  const id = await start(t.mill, async (run) => {
    run.emit('round')
    await run.step('a', () => run.emit(run.number))
    return run.number < 3 && run.restart()
  })
  expect(await outputOf(t.mill, id)).toEqual(['round', 1, 'round', 2, 'round', 3])
})

test('a retry from a step discards what it repeats, including children', async () => {
  await using t = await setup()
  let round = 1
  await t.mill
    .worker()
    .handle(section, (n, run) => run.emit(`child${n}`))
    .start()
  const id = await start(t.mill, async (run) => {
    await run.step('a', () => run.emit(`a${round}`))
    run.emit('after a')
    await run.step('b', () => run.emit(`b${round}`))
    run.emit('after b')
    await run.call(section, round)
    if (round === 1) throw new GiveUp('rejected')
  })
  const first = await collect(t.mill.jobs.follow(id))
  round = 2
  await t.mill.jobs.retry(id, { from: 'b' })
  const second = await collect(t.mill.jobs.follow(id, { after: first.at(-1)?.cursor }))
  expect(keptOf([...first, ...second])).toEqual(['a1', 'after a', 'b2', 'after b', 'child2'])
})

test(
  'children on several workers write to their parent, and a reader keeps each chunk once',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema })
    const numbers = Array.from({ length: 10 }, (_each, n) => n)
    for (const { mill } of [t, other]) {
      await mill
        .worker({ concurrency: 3 })
        .handle(section, async (child, run) => {
          for (const n of numbers) {
            await run.step(`${n}`, () => {
              run.emit(child * 10 + n)
              if (n === child && run.number === 1) fail()
            })
          }
        })
        .start()
    }
    const id = await start(t.mill, (run) => run.callMany(section, numbers))
    const kept = (await outputOf(t.mill, id)).map(Number)
    const byChild = numbers.flatMap((child) => kept.filter((n) => Math.floor(n / 10) === child))
    expect(byChild).toEqual(Array.from({ length: 100 }, (_each, n) => n))
  },
)

test('a cancelled job keeps its unfinished output', async () => {
  await using t = await setup()
  const id = await start(t.mill, (run) =>
    run.step('write', async () => {
      run.emit('half')
      await new Promise((resolve) => run.signal.addEventListener('abort', resolve))
      run.signal.throwIfAborted()
    }),
  )
  await untilRead(t.mill, id, 'half')
  await t.mill.jobs.cancel(id)
  expect(await outputOf(t.mill, id)).toEqual(['half'])
})

test.each([
  { name: 'replaces the input', merge: 'replace' as const, kept: ['b0', 'b1', 'b2'] },
  { name: 'resets the carry', merge: () => ({ input: 'b', carry: 0 }), kept: ['b0', 'b1', 'b2'] },
  { name: 'keeps the carry', merge: () => ({ input: 'b', carry: 2 }), kept: ['a0', 'a1', 'b2'] },
])('a reader has each chunk once after a duplicate $name', async ({ merge, kept }) => {
  await using t = await setup()
  const kind = defineJob('keyed', {
    input: typed<string>(),
    output,
    carry: 0,
    dedup: () => 'key',
    merge,
  })
  await t.mill
    .worker()
    .handle(kind, (input, run) => {
      run.emit(`${input}${run.carry}`)
      run.carry += 1
      return run.carry < 3 ? run.pause({ for: run.number === 2 ? '1h' : 1 }) : undefined
    })
    .start()
  const { id } = await t.mill.enqueue(kind, 'a')
  await until(async () => (await collect(t.mill.jobs.journal(id))).length === 2)
  await t.mill.enqueue(kind, 'b')
  await t.mill.jobs.reschedule(id, { delay: 0 })
  expect(await outputOf(t.mill, id)).toEqual(kept)
})

test('the chunks of a dead child are discarded before a child with another input starts', async () => {
  await using t = await setup()
  let round = 1
  await t.mill
    .worker()
    .handle(section, async (n, run) => {
      await run.step('write', () => run.emit(n))
      if (n === 1) throw new GiveUp('rejected')
    })
    .start()
  const id = await start(t.mill, (run) => run.call(section, round))
  expect(await outputOf(t.mill, id)).toEqual([1])
  round = 2
  await t.mill.jobs.retry(id, { from: 'section' })
  const events = await collect(t.mill.jobs.follow(id))
  expect(keptOf(events.slice(0, events.findLastIndex(({ type }) => type === 'data') + 1))).toEqual([
    2,
  ])
})
