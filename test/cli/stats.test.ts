import { expect, test, vi } from 'vitest'
import { createReportReader } from '../../src/cli/commands/stats.ts'
import { defineJob } from '../../src/index.ts'
import { millrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'
import { insertCounts } from '../support/minute-counts.ts'
import { until } from '../support/until.ts'

test('stats compares each kind with earlier, keeps one that has stopped, and names a queue at its limit', async () => {
  await using t = await setup()
  await insertCounts(t.sql, Date.now(), [
    { kind: 'order', ago: [50, 10], enqueued: 30, completed: 30 },
    { kind: 'hook', ago: [50, -5], completed: 30 },
  ])
  const mail = defineJob('mail', { queue: 'mail', limits: { rate: { limit: 1, per: '1d' } } })
  await t.mill.enqueueMany(mail, [undefined, undefined])
  await t.mill
    .worker()
    .handle(mail, () => undefined)
    .start()
  await until(async () => (await t.mill.jobs.count({ state: 'completed' })).value === 1)
  const stats = async (...args: string[]) =>
    (await millrace(['stats', '-d', t.url, '-s', t.schema, ...args])).out
  const text = await stats()
  expect(text).toMatch(/^order +order .* 0 \(30\) ! +- \(200 ms\)$/m)
  expect(text).toMatch(/^hook +hook .* not counted +200 ms \(200 ms\)$/m)
  expect(text).toMatch(/^mail is at its limit, and drains in about (1 d|23 h)/m)
  expect(await stats('--json')).not.toContain('order')
  expect(await stats('--queue', 'hook')).not.toMatch(/order|mail/)
})

test('stats shows no arrivals for jobs from SQL beside an idle kind, and 0 without any job', async () => {
  await using t = await setup()
  const stats = async () => (await millrace(['stats', '-d', t.url, '-s', t.schema])).out
  expect(await stats()).not.toContain('not counted')

  await insertCounts(t.sql, Date.now(), [{ kind: 'hook', ago: [50, -5], completed: 30 }])
  await t.sql.query(`insert into rollups (at, queue, kind, enqueued, completed, failed, dead)
    values (now(), 'hook', 'idle', 0, 0, 0, 1)`)
  expect(await stats()).toMatch(/^total .* not counted /m)
})

test('stats --watch reads the rates of the hour twice a minute, and not at each refresh', async () => {
  await using t = await setup()
  const rates = vi.spyOn(t.mill.jobs, 'rates')
  const readReport = createReportReader(t.mill, undefined)
  const stats = await t.mill.jobs.stats()
  const start = (await readReport(stats)).rates.to.getTime()
  await readReport({ ...stats, at: new Date(start + 2_000) })
  expect(rates).toHaveBeenCalledTimes(1)
  await readReport({ ...stats, at: new Date(start + 30_000) })
  expect(rates).toHaveBeenCalledTimes(2)
})
