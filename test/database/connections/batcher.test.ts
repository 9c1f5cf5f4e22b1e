import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  createBatcher,
  countFitting,
  MAX_BATCH_BYTES,
  MAX_BATCH_ROWS,
} from '../../../src/database/connections/batcher.ts'
import { DatabaseError } from '../../../src/errors.ts'

/** A flush that the test resolves manually. */
function gate() {
  const batches: (readonly number[])[] = []
  const waiting: (() => void)[] = []
  return {
    batches,
    flush: async (items: readonly number[]): Promise<readonly number[]> => {
      batches.push(items)
      await new Promise<void>((resolve) => waiting.push(resolve))
      return items.map((item) => item * 10)
    },
    /** Resolves the batch in flight, and waits until the next one was sent. */
    async open(): Promise<void> {
      waiting.shift()?.()
      await turn()
    },
  }
}

const turn = () => new Promise((resolve) => setImmediate(resolve))
const one = () => 1

function failed(sqlstate: string | null): DatabaseError {
  return new DatabaseError('no', {
    sqlstate,
    statement: 'test',
    retryable: false,
    outcomeUnknown: false,
  })
}

describe('group commit', () => {
  test('items added in one tick are sent together and at once', async () => {
    const { batches, flush, open } = gate()
    const { add } = createBatcher({ flush, bytes: one })
    const results = Promise.all([add(1), add(2), add(3)])
    await turn()
    expect(batches).toEqual([[1, 2, 3]])
    await open()
    expect(await results).toEqual([10, 20, 30])
  })

  test('while a batch is in flight the next one is collected, and is sent after the response', async () => {
    const { batches, flush, open } = gate()
    const { add } = createBatcher({ flush, bytes: one })
    const results = [add(1)]
    await turn()
    results.push(add(2))
    await turn()
    results.push(add(3))
    await turn()
    expect(batches).toEqual([[1]])
    await open()
    expect(batches).toEqual([[1], [2, 3]])
    await open()
    expect(await Promise.all(results)).toEqual([10, 20, 30])
  })

  test('after an idle time the next item is sent at once again', async () => {
    const { batches, flush, open } = gate()
    const { add, idle } = createBatcher({ flush, bytes: one })
    const first = add(1)
    await turn()
    await open()
    await first
    await idle()
    void add(2)
    await turn()
    expect(batches).toEqual([[1], [2]])
    await open()
  })

  test('items added just when the last statement ends are sent, too', async () => {
    for (let moment = 0; moment < 40; moment += 1) {
      const { flush, open } = gate()
      const { add } = createBatcher({ flush, bytes: one })
      const first = add(1)
      await turn()
      const second = add(2)
      await open()
      const third = second.then(async () => {
        for (let step = 0; step < moment; step += 1) await Promise.resolve()
        return add(3)
      })
      await open()
      await turn()
      await open()
      expect(await Promise.race([third, turn().then(() => `left behind at ${moment}`)])).toBe(30)
      await first
    }
  })

  test('size counts the items without a result', async () => {
    const { flush, open } = gate()
    const waiting = createBatcher({ flush, bytes: one })
    expect(waiting.size).toBe(0)
    void waiting.add(1)
    await turn()
    void waiting.add(2)
    expect(waiting.size).toBe(2)
    await open()
    expect(waiting.size).toBe(1)
    await open()
    expect(waiting.size).toBe(0)
  })

  test('idle resolves when everything added before has a result, even a failure', async () => {
    const outcomes: string[] = []
    const { add, idle } = createBatcher<number, number>({
      flush: async () => {
        await turn()
        throw failed('57P01')
      },
      bytes: one,
    })
    await idle()
    const results = [add(1), add(2)].map((each) => each.catch(() => outcomes.push('failed')))
    await idle()
    await Promise.all(results)
    expect(outcomes).toEqual(['failed', 'failed'])
  })
})

describe('a batch that fails', () => {
  const SQLSTATES = ['22021', '22P05', '23505', '23514', '54000']

  test('because of some items is halved until only those items fail', async () => {
    const cases = fc.record({
      size: fc.integer({ min: 1, max: 70 }),
      bad: fc.uniqueArray(fc.integer({ min: 0, max: 69 }), { maxLength: 8 }),
      sqlstate: fc.constantFrom(...SQLSTATES),
    })
    await fc.assert(
      fc.property(cases, async ({ size, bad, sqlstate }) => {
        let flushes = 0
        const { add } = createBatcher<number, number>({
          flush: async (items) => {
            flushes += 1
            await Promise.resolve()
            if (items.some((item) => bad.includes(item))) throw failed(sqlstate)
            return items.map((item) => item * 10)
          },
          bytes: one,
        })
        const items = Array.from({ length: size }, (_, index) => index)
        const settled = await Promise.allSettled(items.map((item) => add(item)))
        const outcomes = settled.map((each) =>
          each.status === 'fulfilled' ? each.value : 'refused',
        )
        expect(outcomes).toEqual(items.map((item) => (bad.includes(item) ? 'refused' : item * 10)))
        // Each bad item costs at most two statements for each halving.
        expect(flushes).toBeLessThanOrEqual(1 + 2 * bad.length * Math.ceil(Math.log2(size) + 1))
      }),
    )
  })

  test.each(['57P01', '40P01', '42P01', '53300', '08006', null])(
    'with SQLSTATE %s fails as a whole, after one statement',
    async (sqlstate) => {
      let flushes = 0
      const error = failed(sqlstate)
      const { add } = createBatcher<number, number>({
        flush: async () => {
          flushes += 1
          await Promise.resolve()
          throw error
        },
        bytes: one,
      })
      const settled = await Promise.allSettled([add(1), add(2), add(3)])
      expect(settled.map((each) => each.status === 'rejected' && each.reason === error)).toEqual([
        true,
        true,
        true,
      ])
      expect(flushes).toBe(1)
    },
  )

  test('after a part was written keeps that result and fails the rest', async () => {
    let flushes = 0
    const { add } = createBatcher<number, number>({
      flush: async (items) => {
        flushes += 1
        await Promise.resolve()
        if (flushes === 1) throw failed('22021')
        if (flushes === 3) throw failed('57P01')
        return items
      },
      bytes: one,
    })
    const settled = await Promise.allSettled([add(1), add(2), add(3), add(4)])
    expect(settled.map(({ status }) => status)).toEqual([
      'fulfilled',
      'fulfilled',
      'rejected',
      'rejected',
    ])
  })

  test('does not affect the items collected meanwhile', async () => {
    const { add } = createBatcher<number, number>({
      flush: async (items) => {
        await turn()
        if (items.includes(1)) throw failed('57P01')
        return items
      },
      bytes: one,
    })
    const first = add(1).catch(() => 'refused')
    await turn()
    const second = add(2)
    expect(await Promise.all([first, second])).toEqual(['refused', 2])
  })
})

describe('the size of a batch', () => {
  test('is limited in rows and bytes, but a batch has at least one item', () => {
    expect(countFitting(Array.from({ length: 12_000 }, one))).toBe(MAX_BATCH_ROWS)
    expect(countFitting(Array.from({ length: MAX_BATCH_ROWS }, one))).toBe(MAX_BATCH_ROWS)
    expect(countFitting([MAX_BATCH_BYTES, 1])).toBe(1)
    expect(countFitting([MAX_BATCH_BYTES - 1, 1, 1])).toBe(2)
    expect(countFitting([2 * MAX_BATCH_BYTES, 1])).toBe(1)
    expect(countFitting([])).toBe(0)
  })

  test('never loses an item: all batches together have every item', async () => {
    const sizes = fc.array(fc.integer({ min: 0, max: MAX_BATCH_BYTES + 10 }), { maxLength: 40 })
    await fc.assert(
      fc.property(sizes, (input) => {
        let left = input
        const pieces: (readonly number[])[] = []
        while (left.length > 0) {
          const count = countFitting(left)
          pieces.push(left.slice(0, count))
          left = left.slice(count)
        }
        expect(pieces.flat()).toEqual(input)
        for (const piece of pieces) {
          const bytes = piece.reduce((sum, each) => sum + each, 0)
          expect(piece.length === 1 || bytes <= MAX_BATCH_BYTES).toBe(true)
        }
      }),
    )
  })

  test('splits large input into several statements, in order', async () => {
    const batches: number[] = []
    const { add } = createBatcher<number, number>({
      flush: async (items) => {
        batches.push(items.length)
        await turn()
        return items
      },
      bytes: () => 3_000_000,
    })
    const items = [1, 2, 3, 4, 5]
    expect(await Promise.all(items.map((item) => add(item)))).toEqual(items)
    expect(batches).toEqual([2, 2, 1])
  })
})
