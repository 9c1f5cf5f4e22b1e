import { describe, expect, test } from 'vitest'
import { CancelledError, defineJob, GiveUp, LeaseLostError, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  countRows,
  setup,
} from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { claimWithSql } from '../../support/transitions.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const request = { by: 'ada', why: 'it is not needed' }

/** A job whose run has started. The test supplies the rest of the handler. */
async function runningJob(bench: Setup, handle: (run: Run) => unknown): Promise<string> {
  let hasStarted = false
  const worker = bench.mill.worker().handle(visit, async (_input, run) => {
    hasStarted = true
    await handle(run)
  })
  const { id } = await bench.mill.enqueue(visit, 'x')
  await worker.start()
  await until(() => hasStarted)
  return id
}

/** Resolves when the signal aborts, with its reason. */
function aborted({ signal }: Run): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(signal.reason)
    signal.addEventListener('abort', () => resolve(signal.reason), { once: true })
  })
}

async function assertConsistent({ sql, schema }: Setup): Promise<void> {
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
}

describe('a pending job', () => {
  test('ends at once with the name and reason of the caller, and never runs', async () => {
    await using bench = await setup()
    const { mill } = bench
    const { id } = await mill.enqueue(visit, 'x', { keep: { cancelled: '1h' } })

    expect(await mill.jobs.cancel(id, request)).toMatchObject({ matched: 1, applied: 1 })

    const job = await mill.jobs.get(id)
    if (job?.state !== 'cancelled') throw new Error(`it is ${job?.state}`)
    expect(job).toMatchObject({ ...request, run: 0, startedAt: null, worker: null })
    expect(Number(job.keptUntil) - Number(job.finishedAt)).toBe(3_600_000)
    expect(await collect(mill.jobs.journal(id))).toMatchObject([
      { outcome: 'cancelled', ...request },
    ])
    await assertConsistent(bench)
  })

  test('its record is kept as long as its options say: forever, a minute, or a week', async () => {
    await using bench = await setup()
    const { mill } = bench
    const keeps = [{ cancelled: 'forever' }, { cancelled: 0 }, undefined] as const
    const kept: (number | null)[] = []
    for (const keep of keeps) {
      const { id } = await mill.enqueue(visit, 'x', { keep })
      await mill.jobs.cancel(id)
      const job = await mill.jobs.get(id)
      if (job?.state !== 'cancelled') throw new Error(`it is ${job?.state}`)
      kept.push(job.keptUntil === null ? null : Number(job.keptUntil) - Number(job.finishedAt))
    }
    expect(kept).toEqual([null, 60_000, 7 * 86_400_000])
  })

  test('a cancel of a cancelled, ended or unknown job changes nothing', async () => {
    await using bench = await setup()
    const { mill } = bench
    const { id } = await mill.enqueue(visit, 'x')
    await mill.jobs.cancel(id, request)
    const unknown = '01ARZ3NDEKTSV4RRFFQ69G5FAV'

    const again = await mill.jobs.cancel([id, unknown, id], { by: 'bob' })

    expect(again).toMatchObject({ matched: 1, applied: 0 })
    expect(await mill.jobs.get(id)).toMatchObject(request)
  })
})

describe('a running job', () => {
  test('its signal aborts with CancelledError, and what it throws then ends it cancelled', async () => {
    await using bench = await setup()
    const { mill } = bench
    let reason: unknown
    const id = await runningJob(bench, async (run) => {
      run.note('half way')
      reason = await aborted(run)
      throw new Error('stopped')
    })

    expect(await mill.jobs.cancel(id, request)).toMatchObject({ matched: 1, applied: 1 })

    expect(await mill.jobs.wait(id)).toMatchObject({
      state: 'cancelled',
      note: 'half way',
      ...request,
    })
    expect(reason).toBeInstanceOf(CancelledError)
    expect(reason).toMatchObject({ code: 'CANCELLED', id, by: 'ada' })
    await assertConsistent(bench)
  })

  test('until it ends it is running with a cancel request; the first request is recorded', async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    const { id } = await mill.enqueue(visit, 'x')
    await claimWithSql(sql, id)

    await mill.jobs.cancel(id, request)
    const { rows } = await sql.query('select cancel_requested_at from leases')
    expect(await mill.jobs.cancel(id, { by: 'bob' })).toMatchObject({ matched: 1, applied: 1 })

    expect(await mill.jobs.get(id)).toMatchObject({
      state: 'running',
      cancelRequestedAt: rows[0].cancel_requested_at,
    })
    const { rows: leases } = await sql.query('select cancel_by, cancel_why from leases')
    expect(leases).toEqual([{ cancel_by: 'ada', cancel_why: request.why }])
  })

  test('a run that returns anyway completes its job', async () => {
    await using bench = await setup()
    const id = await runningJob(bench, aborted)
    await bench.mill.jobs.cancel(id, request)
    expect(await bench.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
    await assertConsistent(bench)
  })

  test.each<readonly [what: string, end: (run: Run) => unknown]>([
    ['pauses', (run) => run.pause({ for: '1h' })],
    ['fails', () => Promise.reject(new Error('no'))],
    ['gives up', () => Promise.reject(new GiveUp('no'))],
    ['rethrows the reason', (run) => run.signal.throwIfAborted()],
  ])('a run that %s after the cancel request ends cancelled', async (_what, end) => {
    await using bench = await setup()
    const { mill } = bench
    let hasStarted = false
    const worker = mill.worker().handle(visit, async (_input, run) => {
      hasStarted = true
      await aborted(run)
      await end(run)
    })
    const { id } = await mill.enqueue(visit, 'x')
    await worker.start()
    await until(() => hasStarted)

    await mill.jobs.cancel(id, request)

    expect(await mill.jobs.wait(id)).toMatchObject({ state: 'cancelled', run: 1, ...request })
    await assertConsistent(bench)
  })

  test('a run that its worker releases at shutdown ends cancelled, not pending again', async () => {
    await using bench = await setup()
    const { mill, sql, schema } = bench
    let hasStarted = false
    const worker = mill.worker().handle(visit, async () => {
      hasStarted = true
      await new Promise(() => {})
    })
    const { id } = await mill.enqueue(visit, 'x')
    await worker.start()
    await until(() => hasStarted)
    await mill.jobs.cancel(id, request)
    await worker.stop({ grace: 0 })
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled', ...request })
    expect(await countRows(sql, schema)).toMatchObject({ ready: 0, leases: 0, finished: 1 })
  })

  test('a job whose worker died is recovered as cancelled', async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    const { id } = await mill.enqueue(visit, 'x')
    await claimWithSql(sql, id)
    await mill.jobs.cancel(id, request)
    await sql.query(`update leases set lease_ends_at = now() - interval '1 minute'`)
    const worker = mill.worker().handle(visit, () => undefined)
    await worker.start()
    expect(await mill.jobs.wait(id)).toMatchObject({ state: 'cancelled', failures: 0, ...request })
    await assertConsistent(bench)
  })
})

describe('force', () => {
  test('ends a running job at once; the run is notified that its lease is lost, and its result does not count', async () => {
    await using bench = await setup()
    const { mill } = bench
    let reason: unknown
    const id = await runningJob(bench, async (run) => {
      reason = await aborted(run)
    })

    expect(await mill.jobs.cancel(id, { ...request, force: true })).toMatchObject({
      matched: 1,
      applied: 1,
    })

    const ended = await mill.jobs.get(id)
    expect(ended).toMatchObject({ state: 'cancelled', run: 1, ...request })
    await until(() => reason)
    expect(reason).toBeInstanceOf(LeaseLostError)
    await mill.close()
    expect((await bench.sql.query('select state, recovered_by from finished')).rows).toEqual([
      { state: 'cancelled', recovered_by: 'forced' },
    ])
    await assertConsistent(bench)
  })

  test('a job that waited for the run of its key is due once that run is cancelled by force', async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    const keyed = defineJob('keyed', { dedup: { key: 'k', scope: 'live', rerun: true } })
    const { id } = await mill.enqueue(keyed)
    await claimWithSql(sql, id)
    const again = await mill.enqueue(keyed)

    await mill.jobs.cancel(id, { force: true })

    expect(await mill.jobs.get(again.id)).toMatchObject({ state: 'pending', waiting: 'due' })
  })
})
