import { expect, test } from 'vitest'
import { defineJob, ShutdownError, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  countRows,
} from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<number>() })

test('a handler that stops its worker at once also stops the jobs that were claimed with it', async () => {
  await using bench = await manualSetup()
  const { mill, sql, schema } = bench
  using runs = gate()
  const seen: Run[] = []
  let stopped: Promise<void> | undefined
  const worker = mill
    .worker({ concurrency: 3, grace: '20s', abort: 'at-stop' })
    .handle(visit, (number, run) => {
      if (number === 0) {
        stopped = worker.stop()
        return undefined
      }
      seen.push(run)
      return runs.enter(String(number))
    })
  await mill.enqueueMany(visit, [0, 1, 2])
  await worker.start()
  await until(() => stopped !== undefined)
  await until(async () => (await countRows(sql, schema)).finished === 1)
  // Runs that started are aborted; jobs that did not are pending again.
  expect(seen.map((run) => run.signal.reason)).toEqual(
    seen.map(() => expect.any(ShutdownError) as unknown),
  )
  runs.open()
  await stopped
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

test('jobs that wait behind a run that stops the worker go back, and none starts after the stop', async () => {
  await using bench = await manualSetup()
  const { mill, sql, schema } = bench
  using runs = gate()
  let stopped: Promise<void> | undefined
  let late = 0
  const worker = mill.worker({ concurrency: 2, grace: 0 }).handle(visit, (number) => {
    if (stopped !== undefined) late += 1
    // The first of a claim of many: those behind it are not in the waiting list yet.
    if (number >= 2) stopped ??= worker.stop()
    return number < 2 ? undefined : runs.enter(String(number))
  })
  await mill.enqueueMany(
    visit,
    Array.from({ length: 20 }, (_, index) => index),
  )
  await worker.start()
  await until(() => stopped !== undefined)
  let isStopped = false
  void stopped?.then(() => {
    isStopped = true
  })
  await until(() => isStopped)
  expect(late, 'runs that started after the stop').toBe(0)
  expect(await countRows(sql, schema)).toMatchObject({ ready: 18, leases: 0, finished: 2 })
  await assertRunsRecordedOnce(sql, schema)
})
