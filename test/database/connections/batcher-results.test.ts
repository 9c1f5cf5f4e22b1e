import { expect, test } from 'vitest'
import { createBatcher } from '../../../src/database/connections/batcher.ts'
import { DatabaseError } from '../../../src/errors.ts'

function failed(sqlstate: string | null): DatabaseError {
  return new DatabaseError('no', {
    sqlstate,
    statement: 'test',
    retryable: false,
    outcomeUnknown: false,
  })
}

test('each item gets one result, even if a batch fails after some of its halves were written', async () => {
  const outcomes: string[] = []
  const { put, idle } = createBatcher<string, null>({
    // One item is rejected, and then the database is unreachable.
    flush: async (items) => {
      if (items.includes('bad')) throw failed('22000')
      if (items.includes('late')) throw failed(null)
      return items.map(() => null)
    },
    bytes: () => 1,
  })
  for (const item of ['good', 'bad', 'late', 'last']) {
    put({
      item,
      resolve: () => outcomes.push(`${item} written`),
      reject: (error) => {
        const state = error instanceof DatabaseError ? error.sqlstate : 'another'
        outcomes.push(`${item} ${state ?? 'away'}`)
      },
    })
  }
  await idle()
  expect(outcomes).toEqual(['good written', 'bad 22000', 'late away', 'last away'])
})

test('when an item gets its result, the size counts only the items that still wait', async () => {
  const sizes: number[] = []
  const batches = createBatcher<number, null>({
    flush: async (items) => items.map(() => null),
    bytes: () => 1,
  })
  for (const item of [1, 2, 3]) {
    batches.put({ item, resolve: () => sizes.push(batches.size), reject: () => {} })
  }
  await batches.idle()
  expect(sizes).toEqual([2, 1, 0])
})
