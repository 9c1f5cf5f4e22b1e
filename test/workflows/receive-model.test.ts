// @module-tag slow
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { fail } from './flows.ts'

const name = fc.constantFrom('a' as const, 'b' as const)
const anySignal = fc.record({
  name,
  id: fc.option(fc.constantFrom('x', 'y', 'z'), { nil: undefined }),
  isDrained: fc.boolean(),
})
const anyRead = fc.record({
  names: fc.uniqueArray(name, { minLength: 1 }),
  // What the handler does after it has handled the signal.
  next: fc.constantFrom('go on', 'restart', 'fail once', 'die once', 'sleep'),
})
type Value<A> = A extends fc.Arbitrary<infer T> ? T : never

/** The model: a resent id is dropped, and each read removes the oldest signal that it accepts. */
function expectedReads(
  signals: readonly Value<typeof anySignal>[],
  reads: readonly Value<typeof anyRead>[],
): number[] {
  const inbox = signals
    .map((signal, number) => ({ ...signal, number }))
    .filter(
      ({ id, number, name: own }) =>
        id === undefined ||
        signals.findIndex((each) => each.id === id && each.name === own) === number,
    )
  const numbers: number[] = []
  for (const { names } of reads) {
    const index = inbox.findIndex((signal) => names.includes(signal.name))
    if (index === -1) break
    numbers.push(...inbox.splice(index, 1).map(({ number }) => number))
  }
  return numbers
}

const inbox = defineJob('inbox', {
  input: typed<number>(),
  signals: { a: typed<number>(), b: typed<number>() },
  retry: { failures: 2 },
})

test('signals are handled as the model says, across restarts, failures and manual retries', async () => {
  const database = await poolOfFile()
  const samples = await fc.sample(
    fc.tuple(
      fc.array(anySignal, { minLength: 4, maxLength: 8 }),
      fc.array(anyRead, { minLength: 4, maxLength: 8 }),
    ),
    { seed: 30, numRuns: 25 },
  )
  for (const [signals, reads] of samples) {
    await using mill = await testMill({ database })
    const handled: number[] = []
    const failures = reads.map(({ next }) =>
      next === 'die once' ? 2 : Number(next === 'fail once'),
    )
    const handlers = defineHandlers().handle(inbox, async (first, run) => {
      for (const [index, { names, next }] of [...reads.entries()].slice(first)) {
        const { data } = await run.receive(`read ${index - first}`, names)
        await run.step(`handle ${index}`, () => void handled.push(data))
        if (next === 'restart') return run.restart(index + 1)
        if (next === 'sleep') await run.sleep(`sleep ${index}`, '1s')
        const left = failures[index] ?? 0
        failures[index] = left - 1
        if (left > 0) fail()
      }
      return undefined
    })
    const { id } = await mill.enqueue(inbox, 0)
    for (const [number, signal] of signals.entries()) {
      await mill.signal(inbox, id, signal.name, number, { id: signal.id })
      if (signal.isDrained) await mill.drain(handlers, { for: '1m' })
    }
    do await mill.drain(handlers, { for: '1m' })
    while ((await mill.jobs.retry(id)).applied > 0)

    expect({ signals, reads, handled }).toEqual({
      signals,
      reads,
      handled: expectedReads(signals, reads),
    })
  }
})
