import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  countRows,
  setup,
} from '../support/mill.ts'
import { until } from '../support/until.ts'
import { startWorkerProcess } from '../support/worker-process.ts'

const visit = defineJob('visit', {
  input: typed<{ waitMs?: number; blockedBy?: string; untilAborted?: boolean }>(),
  result: typed<string>(),
  lease: '2s',
  retry: { backoff: { type: 'fixed', base: 100, jitter: 0 } },
})

test('a worker suspended past its leases first checks the clock, aborts its lost runs, and settles nothing twice', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  await using first = await startWorkerProcess(bench)
  const enqueued = await mill.enqueueMany(visit, [{ untilAborted: true }, { untilAborted: true }])
  await until(() => first.of('started').length === 2)
  first.suspend()
  await sql.query(`update jobs set payload = '{}'`)

  await using second = await startWorkerProcess(bench)
  await until(() => second.of('returned').length === 2, { ms: 60_000 })
  await until(async () => (await countRows(sql, schema)).finished === 2)

  const before = first.messages.length
  first.signal('SIGCONT')
  await until(() => first.of('aborted').length === 2)
  const since = first.messages.slice(before).flatMap(({ statement }) => statement ?? [])
  expect(since[0]).toBe('sample_clock')
  expect(first.of('aborted').map(({ code }) => code)).toEqual(['LEASE_LOST', 'LEASE_LOST'])
  await until(() => first.of('returned').length === 2)
  await until(() => first.of('notice').length >= 2)

  for (const { id } of enqueued) {
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', result: second.id, run: 2 })
    expect(await collect(mill.jobs.journal(id))).toMatchObject([
      { outcome: 'stale-recovered', run: 1, worker: first.id, recoveredBy: second.id },
      { outcome: 'completed', run: 2, worker: second.id },
    ])
  }
  await assertEachJobInOneTable(sql, schema)
  await assertRunsRecordedOnce(sql, schema)
})

test('a worker suspended past its leases continues with the runs that no other worker took', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  await using only = await startWorkerProcess(bench)
  // The worker has only the rest of the lease to connect and renew it, and a busy machine needs seconds for that.
  const { id } = await mill.enqueue(visit, { waitMs: 14_000 }, { lease: '10s' })
  await until(() => only.of('started').length === 1)
  only.signal('SIGSTOP')
  const isLapsed = `select from leases where lease_ends_at < now() - interval '2 seconds'`
  await until(async () => (await sql.query(isLapsed)).rows.length === 1, { ms: 60_000 })
  only.signal('SIGCONT')
  await until(async () => (await countRows(sql, schema)).finished === 1, { ms: 60_000 })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1, failures: 0 })
  expect(only.of('aborted')).toEqual([])
})

test('a handler that blocks its process past its lease is aborted because the lease is lost, and its settlement changes nothing', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  await using first = await startWorkerProcess(bench)
  const folder = mkdtempSync(join(tmpdir(), 'millrace-blocked-'))
  const { id } = await mill.enqueue(visit, { blockedBy: folder, untilAborted: true })
  await until(() => first.of('started').length === 1)
  await sql.query(`update jobs set payload = '{}'`)
  await using second = await startWorkerProcess(bench)
  await until(async () => (await countRows(sql, schema)).finished === 1, { ms: 60_000 })
  rmSync(folder, { recursive: true })
  await until(() => first.of('returned').length === 1, { ms: 60_000 })
  await until(() => first.of('notice').length > 0)

  expect(first.of('aborted')).toMatchObject([{ job: id, run: 1, code: 'LEASE_LOST' }])
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 2, result: second.id })
  await assertRunsRecordedOnce(sql, schema)
})
