// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineJob } from 'millrace'
import { metrics } from 'millrace/metrics'
import { boardOf } from '../dashboard/board.ts'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

// `explain`, `attention`, the metrics and the dashboard each read the database in their own way. They must agree.

const MINUTE = 60_000
const QUEUE = 'acme-mail'
const send = defineJob('send', { queue: QUEUE })

type Arrange = (at: ManualSetup) => Promise<unknown>

/** Leaves the report of a real worker, which then claims nothing. */
function reportedWorker(queues: 'all' | readonly string[], kind = 'send'): Arrange {
  return async ({ mill, sql }) => {
    const worker = mill.worker({ queues }).handle(defineJob(kind), () => undefined)
    await worker.start()
    await until(async () => (await mill.workers.list()).length)
    await sql.query('create temp table reports as select * from workers')
    await worker.stop()
    await sql.query('delete from workers; insert into workers select * from reports')
  }
}

function manualClaim(leaseMs: number, limit = 1): Arrange {
  return async ({ mill, clock }) => {
    await mill.enqueueMany(
      send,
      Array.from({ length: limit }, () => undefined),
    )
    await mill.claim({ kinds: [send], lease: leaseMs, limit })
    clock.advance(3 * MINUTE)
  }
}

function crashedWorker(leaseMs: number): Arrange {
  return async (at) => {
    await reportedWorker([QUEUE])(at)
    await manualClaim(leaseMs)(at)
    await at.sql.query('update leases set worker = (select worker from workers)')
  }
}

async function fetchJson(at: ManualSetup, route: string) {
  return JSON.parse((await boardOf(at.mill).get(`api/${route}`)).text)
}

async function metric({ mill }: ManualSetup, series: string): Promise<number> {
  const lines = (await metrics(mill).text()).split('\n')
  const prefix = series.replace('{', `{queue="${QUEUE}",kind="send"`)
  return Number(lines.find((line) => line.startsWith(prefix))?.slice(prefix.length))
}

describe('whether a worker serves the queue', () => {
  test.each<readonly [situation: string, isServed: boolean, arrange: Arrange]>([
    ['no worker', false, async () => undefined],
    ['a worker on the name', true, reportedWorker([QUEUE])],
    ['a worker on another name', false, reportedWorker(['acme'])],
    ['a worker on all queues', true, reportedWorker('all')],
    ['a worker on a queue named all', false, reportedWorker(['all'])],
    ['a star at the end', true, reportedWorker(['acme-*'])],
    ['a star at the start', true, reportedWorker(['*-mail'])],
    ['stars in the middle', true, reportedWorker(['a*-*l'])],
    ['a pattern that does not match', false, reportedWorker(['*-sms'])],
    ['an escaped star', false, reportedWorker(['acme-[*]'])],
    ['wildcards of SQL', false, reportedWorker(['acme_%*'])],
    ['a worker for another kind', false, reportedWorker([QUEUE], 'other')],
    ['a crashed worker with an expired lease', false, crashedWorker(MINUTE)],
    ['a crashed worker with a valid lease', false, crashedWorker(10 * MINUTE)],
    ['mill.claim with a valid lease', true, manualClaim(10 * MINUTE)],
    ['mill.claim with more jobs than are listed', true, manualClaim(10 * MINUTE, 101)],
    ['mill.claim with an expired lease', false, manualClaim(MINUTE)],
    ['mill.claim with many expired leases', false, manualClaim(MINUTE, 101)],
  ])('%s: %s', async (_situation, isServed, arrange) => {
    await using at = await manualSetup()
    await arrange(at)
    const { id } = await at.mill.enqueue(send)

    const { reasons } = await at.mill.jobs.explain(id)
    const findings = await at.mill.health.attention()
    expect({
      explain: !reasons.some(({ code }) => code === 'no-worker'),
      attention: !findings.some(({ code }) => code === 'no-worker'),
      metrics: (await metric(at, 'millrace_claiming_workers{}')) > 0,
      dashboard: (await fetchJson(at, 'overview')).kinds[0].workers > 0,
    }).toEqual({ explain: isServed, attention: isServed, metrics: isServed, dashboard: isServed })
  })
})

describe('whether a job is due', () => {
  const NAMES = ['due', 'scheduled', 'retrying', 'paused', 'suspended']

  test.each([
    [null, 0, 'scheduled'],
    [null, 1, 'due'],
    ['retry', 0, 'retrying'],
    ['retry', 1, 'due'],
    ['recover', 0, 'retrying'],
    ['recover', 1, 'due'],
    ['pause', 0, 'paused'],
    ['pause', 1, 'due'],
    ['suspend', 0, 'suspended'],
    ['suspend', 1, 'due'],
    [null, 2, 'expired'],
  ])('with the reason %s, after %i minutes it is %s', async (reason, minutes, expected) => {
    await using at = await manualSetup()
    const { mill, sql, clock } = at
    const { id } = await mill.enqueue(send, undefined, { delay: MINUTE, expires: 2 * MINUTE })
    await sql.query('update ready set reason = $1', [reason])
    clock.advance(minutes * MINUTE)

    const { total } = await fetchJson(at, 'overview')
    const { total: stats } = await mill.jobs.stats()
    for (const name of NAMES) {
      const body = { filter: { state: [name] }, dryRun: true }
      const count = name === expected ? 1 : 0
      expect({
        name,
        stats: Reflect.get(stats, name).value,
        metrics: (await metric(at, `millrace_jobs{,state="${name}"}`)) || 0,
        overview: total[name].value,
        list: (await fetchJson(at, `jobs?state=${name}`)).items.length,
        bulk: JSON.parse((await boardOf(mill).post('api/jobs/cancel', body)).text).matched,
      }).toEqual({
        name,
        stats: count,
        metrics: count,
        overview: count,
        list: count,
        bulk: count,
      })
    }
    const { reasons } = await mill.jobs.explain(id)
    const findings = await mill.health.attention()
    expect({
      explain: !reasons.some(({ code }) => code === 'not-due' || code === 'expired'),
      attention: findings.some(({ code }) => code === 'no-worker'),
    }).toEqual({ explain: expected === 'due', attention: expected === 'due' })
  })

  test('the filter of the library keeps the reason of a job that is due again', async () => {
    await using at = await manualSetup()
    await at.mill.enqueue(send)
    await at.sql.query(`update ready set reason = 'retry'`)
    const count = async (waiting: 'due' | 'retrying') =>
      (await at.mill.jobs.list({ waiting }).page()).items.length

    expect([await count('due'), await count('retrying')]).toEqual([0, 1])
  })
})
