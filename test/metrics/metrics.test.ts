import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, test } from 'vitest'
import { defineJob, defineStream, InvalidOptionError, typed } from 'millrace'
import { metrics } from 'millrace/metrics'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { hasPromtool, promtool } from '../support/promtool.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', { queue: 'mail' })

/** One of everything, with names that need escapes. */
async function fill({ mill, clock, sql }: ManualSetup): Promise<void> {
  const odd = defineJob('odd "name"\\\n', { queue: 'Größe' })
  await mill.enqueueMany(visit, [undefined, undefined, undefined, undefined])
  await mill.enqueue(odd)
  clock.advance(2_000)
  const [done, dead] = await mill.claim({
    kinds: [visit],
    queues: ['mail'],
    limit: 3,
    lease: '10m',
  })
  clock.advance(200)
  await done?.complete()
  await dead?.fail(new Error('never'))
  await mill.queues.pause('mail')
  await mill.schedule('late', { every: '1m', kind: visit, overlap: 'allow' })
  const orders = defineStream('orders', { data: typed<null>() })
  await mill.publish(orders, null)
  await mill.streams.save(orders, 'totals', 0)
  clock.advance(90_000)
  await until(async () => (await sql.query('select 1 from rollups')).rows.length > 0)
}

test('the text has the jobs, runs, workers, queues, schedules and consumers', async () => {
  await using t = await manualSetup()
  await fill(t)
  const lines = (await metrics(t.mill).text()).split('\n')
  expect(lines).toEqual(
    expect.arrayContaining([
      '# TYPE millrace_jobs gauge',
      'millrace_jobs{queue="mail",kind="visit",state="due"} 1',
      'millrace_jobs{queue="mail",kind="visit",state="running"} 1',
      'millrace_jobs{queue="mail",kind="visit",state="dead"} 1',
      String.raw`millrace_jobs{queue="Größe",kind="odd \"name\"\\\n",state="due"} 1`,
      'millrace_oldest_due_seconds{queue="mail",kind="visit"} 92.2',
      // A program that calls `mill.claim` holds a job.
      'millrace_claiming_workers{queue="mail",kind="visit"} 1',
      String.raw`millrace_claiming_workers{queue="Größe",kind="odd \"name\"\\\n"} 0`,
      'millrace_queue_paused{queue="mail"} 1',
      'millrace_workers 0',
      'millrace_worker_slots 0',
      'millrace_jobs_enqueued_total{queue="mail",kind="visit"} 4',
      'millrace_runs_total{queue="mail",kind="visit",outcome="completed"} 1',
      'millrace_runs_total{queue="mail",kind="visit",outcome="failed"} 1',
      'millrace_runs_lost_total{queue="mail",kind="visit"} 0',
      'millrace_jobs_dead_total{queue="mail",kind="visit"} 1',
      'millrace_run_seconds_bucket{queue="mail",kind="visit",le="0.1"} 0',
      'millrace_run_seconds_bucket{queue="mail",kind="visit",le="0.25"} 2',
      'millrace_run_seconds_bucket{queue="mail",kind="visit",le="+Inf"} 2',
      'millrace_run_seconds_sum{queue="mail",kind="visit"} 0.4',
      'millrace_run_seconds_count{queue="mail",kind="visit"} 2',
      'millrace_wait_seconds_bucket{queue="mail",kind="visit",le="2.5"} 3',
      'millrace_schedule_overdue_seconds{schedule="late"} 30',
      'millrace_consumer_lag{stream="orders",consumer="totals"} 1',
      '# TYPE millrace_halted_keys gauge',
      '# TYPE millrace_outbox_oldest_message_seconds gauge',
    ]),
  )
})

test.skipIf(!hasPromtool)(
  'promtool has no complaint about the text',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await fill(t)
    expect(promtool(['check', 'metrics'], await metrics(t.mill).text())).toBe('')
  },
)

test(
  'the database is read once in ten seconds, however many scrapers there are',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { fetch, text } = metrics(t.mill)
    using watched = watchStatements(t.schema)
    const reads = () => watched.count('job_stats')
    const scrape = () => fetch(new Request('http://localhost/metrics'))
    await Promise.all([scrape(), scrape(), text()])
    t.clock.advance(9_999)
    await scrape()
    expect(reads()).toBe(1)
    t.clock.advance(1)
    await scrape()
    expect(reads()).toBe(2)
  },
)

test(
  'it serves Fetch API and node:http requests, and only GET and HEAD',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { fetch: handle, node } = metrics(t.mill)
    const server = createServer((request, response) => void node(request, response))
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    const address = server.address()
    const port = typeof address === 'object' ? address?.port : undefined
    const url = `http://127.0.0.1:${port}/metrics`
    try {
      for (const send of [(request: Request) => fetch(request), handle]) {
        const response = await send(new Request(url))
        expect(response.status).toBe(200)
        expect(response.headers.get('content-type')).toBe(
          'text/plain; version=0.0.4; charset=utf-8',
        )
        expect(await response.text()).toContain('millrace_workers 0\n')
        expect(await (await send(new Request(url, { method: 'HEAD' }))).text()).toBe('')
        expect((await send(new Request(url, { method: 'POST' }))).status).toBe(405)
      }
    } finally {
      server.closeAllConnections()
      server.close()
    }
  },
)

test('if the database cannot be read the status is 503', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const { fetch } = metrics(t.mill)
  await t.mill.close()
  const { status } = await fetch(new Request('http://localhost/metrics'))
  expect(status).toBe(503)
})

test('metrics takes a client', { tags: ['slow'] }, () => {
  // @ts-expect-error -- a URL is not a client
  expect(() => metrics('postgres://localhost/app')).toThrow(InvalidOptionError)
})
