import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from '../../../src/index.ts'
import type { Handlers } from '../../../src/index.ts'
import { DrainError, testMill } from '../../../src/testing/index.ts'
import type { TestMill } from '../../../src/testing/index.ts'
import { collect } from '../../support/collect.ts'
import { poolOfFile } from '../../support/file-database.ts'

const TIMESTAMP = Date.UTC(2030, 0, 1)
const DELAYS = [1, 2, TIMESTAMP, 4]
const mail = defineJob('mail')
const rowOf = (failures: number) =>
  defineJob('row', { input: typed<number>(), retry: { failures } })

/** A drain ends at each refusal. */
async function drainAll(mill: TestMill, handlers: Handlers): Promise<void> {
  await mill.drain(handlers, { for: '1d' }).catch((error: unknown) => {
    if (!(error instanceof DrainError) || !error.message.startsWith('Refused')) throw error
    return drainAll(mill, handlers)
  })
}

async function outcomes(mill: TestMill) {
  const inputs = async (filter: object) =>
    (await collect(mill.jobs.list({ kind: 'row', ...filter }, { order: 'oldest' }))).map(
      ({ input }) => input,
    )
  return {
    completed: await inputs({ state: 'completed' }),
    refused: await inputs({ waiting: 'refused' }),
  }
}

test.each([
  { failures: 1, isThrown: false },
  { failures: 2, isThrown: false },
  { failures: 2, isThrown: true },
  { failures: 10, isThrown: true },
])('the good jobs of a batch complete, and the bad one is refused: %j', async (options) => {
  await using mill = await testMill({ database: await poolOfFile() })
  const row = rowOf(options.failures)
  const handlers = defineHandlers().handleMany(
    row,
    async (jobs) => {
      const calls = jobs.map(({ input }) => mill.enqueue(mail, undefined, { delay: input }))
      const settled = await Promise.allSettled(calls.map((call) => call.then(() => undefined)))
      const failure = settled.find((each) => each.status === 'rejected')
      if (options.isThrown && failure) throw new GiveUp('a bad row', { cause: failure.reason })
      return settled
    },
    { size: 4 },
  )
  await mill.enqueueMany(row, DELAYS)

  await drainAll(mill, handlers)

  expect(await outcomes(mill)).toEqual({ completed: [1, 2, 4], refused: [TIMESTAMP] })
})

test('if the batch of jobs that may run only once throws a refusal, all are refused, and none is dead', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const row = rowOf(1)
  const handlers = defineHandlers().handleMany(
    row,
    async (jobs) => {
      for (const { input } of jobs) await mill.enqueue(mail, undefined, { delay: input })
    },
    { size: 4 },
  )
  await mill.enqueueMany(row, DELAYS)

  await drainAll(mill, handlers)

  expect(await outcomes(mill)).toEqual({ completed: [], refused: DELAYS })
})
