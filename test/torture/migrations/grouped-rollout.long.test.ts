import type { Mill } from 'millrace'
import { metrics } from 'millrace/metrics'
import { expect, test } from 'vitest'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { checkLimits } from '../limits/check.ts'
import type { History } from '../limits/history.ts'
import { firstRelease, NO_HISTORY } from './earlier-version.ts'
import { createGroupedDeployment } from './grouped-deployment.ts'
import { defineKinds, LIMITS } from './grouped-kinds.ts'
import type { Sync } from './grouped-kinds.ts'

const from = firstRelease()
const { sync, flow } = defineKinds(true)
const LONGEST_GROUP = 'é'.repeat(100)
const GROUPS = ['acme', 'globex', 'initech', LONGEST_GROUP]

async function enqueue(mill: Mill, inputs: readonly Sync[]): Promise<string[]> {
  return (await mill.enqueueMany(sync, inputs)).map(({ id }) => id)
}

const inGroups = (count: number): Sync[] =>
  GROUPS.flatMap((group) => Array.from({ length: count }, () => ({ group })))

const violationsOf = (history: History, rule?: string): string[] =>
  checkLimits(history)
    // Old workers leave groups waiting, or run them without regard to turns.
    .filter((each) => (rule === undefined ? each.rule !== 'starvation' : each.rule === rule))
    .flatMap(({ violations }) => violations)

/** Old workers count each group as a queue. They write their counts when they stop. */
async function expectNoStoredNames(url: string, mill: Mill): Promise<void> {
  const counted = await runSql(
    url,
    'select queue from millrace.rollups union select queue from millrace.rollup_minutes',
  )
  expect(JSON.stringify(counted)).toMatch(/u001f/)
  const [totals, rates] = [await mill.jobs.totals(), await mill.jobs.rates()]
  const exported = await (await metrics(mill).fetch(new Request('http://localhost/metrics'))).text()
  const others = [
    await mill.jobs.stats(),
    await mill.queues.list(),
    await mill.health.attention(),
    await mill.workers.list(),
  ]
  expect([...new Set(totals.map(({ queue }) => queue))]).toEqual(['sync'])
  expect(JSON.stringify(rates)).toContain('"sync"')
  expect(exported).toContain('queue="sync"')
  expect(JSON.stringify([totals, rates, exported, others])).not.toMatch(/u001f/i)
}

test('a worker from before groups recovers, retries, wakes and fires jobs with a group of 200 bytes, and they keep it', async ({
  skip,
}) => {
  if (from === undefined) return skip(NO_HISTORY)
  const { url, mill, ...deployment } = await createGroupedDeployment(from)
  const group = LONGEST_GROUP
  const killed = await deployment.startNew()
  const hanging = await mill.enqueue(sync, { group, firstRun: 'hangs' })
  await until(async () => (await deployment.history([])).executions.length > 0)
  await killed.kill()

  const failing = await mill.enqueue(sync, { group, firstRun: 'fails' })
  const workflow = await mill.enqueue(flow, { group })
  await mill.schedule('often', { every: '500ms', kind: sync, input: { group } })
  const old = await deployment.startOld()
  const fired = `select from millrace.all_jobs where kind = 'sync' and payload::text ~ 'é' and payload::text !~ 'firstRun'`
  await until(async () => (await runSql(url, fired)).length >= 2)
  await mill.schedules.remove('often')
  await deployment.untilDrained()
  await old.terminate()

  const history = await deployment.history([hanging.id, failing.id, workflow.id])
  expect(violationsOf(history)).toEqual([])
  const outcomesOf = (id: string) =>
    history.leases.filter(({ job }) => job === id).map(({ outcome }) => outcome)
  expect(outcomesOf(hanging.id)).toEqual(['stale-recovered', 'completed'])
  expect(outcomesOf(failing.id)).toEqual(['retried', 'completed'])
  expect(outcomesOf(workflow.id).length).toBeGreaterThan(1)
  for (const { job, group: given } of history.leases) {
    expect((await mill.jobs.get(job))?.group).toBe(given ?? undefined)
  }
  const stored = await runSql(
    url,
    `select distinct stored_queue from lease_log join millrace.all_jobs on id = job where payload::text ~ 'é'`,
  )
  expect(stored).toEqual([{ stored_queue: `sync\u001F${group}` }])
  await expectNoStoredNames(url, mill)
})

test('a worker from before groups leaves them to new workers if it names its queue, and drains them with a pattern', async ({
  skip,
}) => {
  if (from === undefined) return skip(NO_HISTORY)
  const { url, mill, ...deployment } = await createGroupedDeployment(from)
  const ids = await enqueue(mill, inGroups(3))
  const named = await deployment.startOld(['sync'])
  const plain = await mill.enqueue(sync, {})
  await until(async () => (await mill.jobs.get(plain.id))?.state === 'completed')
  const current = await deployment.startNew()
  await deployment.untilDrained()

  await current.terminate()
  const afterRollback = await enqueue(mill, inGroups(3))
  const withPattern = await deployment.startOld(['sync*'])
  await deployment.untilDrained()
  await Promise.all([named.terminate(), withPattern.terminate()])

  const history = await deployment.history([...ids, plain.id, ...afterRollback])
  const workersOf = (jobs: readonly string[]) => [
    ...new Set(history.leases.filter(({ job }) => jobs.includes(job)).map(({ worker }) => worker)),
  ]
  expect(violationsOf(history)).toEqual([])
  expect(workersOf([plain.id])).toEqual([named.name])
  expect(workersOf(ids)).toEqual([current.name])
  expect(workersOf(afterRollback)).toEqual([withPattern.name])
  await expectNoStoredNames(url, mill)
})

test('a rolling deploy with groups loses and doubles nothing, and the limits are exact once the old workers are gone', async ({
  skip,
}) => {
  if (from === undefined) return skip(NO_HISTORY)
  const { url, mill, ...deployment } = await createGroupedDeployment(from)
  const [stopped, killed] = await Promise.all([
    deployment.startOld(),
    deployment.startOld(['sync*']),
  ])
  const current = await Promise.all([deployment.startNew(), deployment.startNew()])
  const ids: string[] = []
  const count = async (table: string, workers: readonly { name: string }[]) =>
    (
      await runSql(url, `select from ${table} where worker = any ($1)`, [
        workers.map(({ name }) => name),
      ])
    ).length

  /** Keeps a backlog until the condition holds. */
  async function loadUntil(condition: () => Promise<boolean>): Promise<void> {
    await until(async () => {
      const pending = await runSql(url, 'select from millrace.ready')
      if (pending.length < 60)
        ids.push(
          ...(await enqueue(mill, [...inGroups(10), {}, { group: 'acme', firstRun: 'fails' }])),
        )
      return condition()
    })
  }

  await loadUntil(
    async () =>
      (await count('lease_log', current)) > 10 && (await count('lease_log', [stopped])) > 50,
  )
  await stopped.terminate()
  await loadUntil(async () => (await count('millrace.leases', [killed])) > 0)
  await killed.kill()
  await loadUntil(async () => (await count('millrace.leases', [killed])) === 0)
  const [goneAt, startsBefore] = [Date.now(), await count('lease_log', current)]
  await loadUntil(async () => (await count('lease_log', current)) > startsBefore + 100)
  await deployment.untilDrained()
  await Promise.all(current.map((worker) => worker.terminate()))

  const history = await deployment.history(ids)
  const limitedSince = (time: number): History => ({
    ...history,
    concurrencies: [null, ...GROUPS].map((group) => {
      const { concurrency } = group === null ? LIMITS : LIMITS.perGroup
      return { queue: 'sync', group, from: time, to: time, value: concurrency }
    }),
  })
  expect(violationsOf(limitedSince(goneAt))).toEqual([])
  expect(violationsOf(limitedSince(0), 'group concurrency')).not.toEqual([])
  await expectNoStoredNames(url, mill)
})
