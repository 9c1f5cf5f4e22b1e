import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import * as z from 'zod'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import type { Purpose } from '../../../src/database/connections/lane-traits.ts'
import { DatabaseError, defineJob, LeaseLostError, typed } from '../../../src/index.ts'
import type { ActiveRun } from '../../../src/worker/run/execution/active-run.ts'
import { OMITTED } from '../../../src/worker/claim/send/claim-statements.ts'
import { afterUnreadable } from '../../../src/worker/settle/outcome.ts'
import { createLargeValueReader } from '../../../src/worker/run/services/large-values.ts'
import { claimerOn } from '../../support/claimer.ts'
import { endOfRun, none } from '../../support/end-of-run.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const read = defineJob('read', { input: typed<string>() })
const LONG = 'a'.repeat(200_000)

test('a claim does not read large values: the worker reads them when the run starts', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(read, [LONG, 'short'])
  await using executor = await executorOn(t)
  const { jobs } = await claimerOn(executor, 'read').claim()
  expect(jobs.map(({ payload }) => payload)).toEqual([OMITTED, '"short"'])
})

test('a claimed job whose large values cannot be read goes back without a failure', async () => {
  const end = await endOfRun(read, none, { readLargeValues: () => Promise.resolve(false) })
  expect(end).toMatchObject({ type: 'update', update: { outcome: 'released' } })
})

test('a job whose large value the server cannot read comes back after growing delays', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  const corrupt = new DatabaseError('missing chunk number 0 for toast value 1', {
    sqlstate: 'XX001',
    statement: 'claimed_texts',
    retryable: false,
    outcomeUnknown: false,
  })
  const broken = (purpose: Purpose): Lane => ({
    ...executor.lane(purpose),
    run: () => Promise.reject(corrupt),
  })
  const end = await endOfRun(read, none, {
    readLargeValues: createLargeValueReader({ ...executor, lane: broken }, () => () => undefined),
    onUnreadable: async (job, _kind, error) => afterUnreadable(job, error, 0),
  })
  expect(end).toMatchObject({ type: 'update', update: { outcome: 'retried', reason: 'retry' } })
})

test('the timeout of a run starts when its large values have been read', async () => {
  const clock = createManualClock(NOON)
  let deadline: Date | null = null
  const end = await endOfRun(
    read,
    (_input, run) => {
      ;({ deadline } = run)
    },
    {
      clock,
      async readLargeValues(row) {
        clock.advance(60_000)
        row.payload = '"long"'
        return true
      },
      storedValues: { result: () => undefined, attachment: String },
    },
  )
  expect(end).toMatchObject({ type: 'update', update: { outcome: 'completed' } })
  expect(deadline).toEqual(new Date(NOON + 65_000))
})

test('a job that this release cannot read counts no failure when the journal is slow', async () => {
  const clock = createManualClock(NOON)
  const strict = defineJob('read', { input: z.number() })
  const end = await endOfRun(strict, none, {
    clock,
    async readLargeValues(row) {
      row.payload = '"long"'
      return true
    },
    async onUnreadable(job, _kind, error) {
      clock.advance(60_000)
      return afterUnreadable(job, error, 0)
    },
  })
  expect(end).toMatchObject({ type: 'update', update: { outcome: 'retried', reason: 'retry' } })
  expect(end).not.toHaveProperty('update.failures')
})

test('a schema that responds after the timeout of the run does not bring the job back at once', async () => {
  const clock = createManualClock(NOON)
  let finishValidation: (() => void) | undefined
  const slow = defineJob('read', {
    input: {
      '~standard': {
        version: 1,
        vendor: 'test',
        validate: () =>
          new Promise<{ value: unknown }>((resolve) => {
            finishValidation = () => resolve({ value: 1 })
          }),
      },
    },
  })
  const end = endOfRun(slow, none, {
    clock,
    async onUnreadable(job, _kind, error) {
      finishValidation?.()
      await nextTurn()
      return afterUnreadable(job, error, 0)
    },
  })
  await until(() => finishValidation !== undefined)
  clock.advance(5_000)
  expect(await end).toMatchObject({
    type: 'update',
    update: { outcome: 'retried', reason: 'retry' },
  })
})

test('a run that lost its lease during its settlement is aborted when that has no effect', async () => {
  let abortReason: unknown
  let active: ActiveRun | undefined
  await endOfRun(
    read,
    async (_input, run) => {
      await run.transaction(async () => undefined).catch(() => undefined)
      abortReason = run.signal.reason
    },
    {
      onCreated: (run) => (active = run),
      async transact(run) {
        if ('onSettling' in run) run.onSettling()
        // As the lease renewal does.
        if (active !== undefined) active.isLeaseLost = true
        throw new Error('the connection was lost')
      },
    },
  )
  expect(abortReason).toBeInstanceOf(LeaseLostError)
})
