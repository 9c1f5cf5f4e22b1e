import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import type { JobKind, Mill, QueueLimits, Worker } from '../../src/index.ts'
import { declareLimits } from '../../src/queues/limit-statements.ts'
import { countOf, setupReplicas, manualReplicas, range, SLOW } from '../limits/replicas.ts'
import { executorOn } from '../support/executor.ts'
import { manualSetup, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { limitsOf, startProcess } from './processes.ts'

const call = (limits?: QueueLimits, name = 'call'): JobKind =>
  defineJob(name, { queue: 'api', limits })

async function start(mill: Mill, kind: JobKind): Promise<Worker<string>> {
  const worker = mill.worker().handle(kind, () => undefined)
  await worker.start()
  return worker
}

/** What a worker of release 0.2.0 writes when it starts. */
async function startLegacy(t: Setup, concurrency?: number): Promise<void> {
  await using executor = await executorOn(t)
  const declared =
    concurrency === undefined ? [] : [{ queue: 'api', limits: { concurrency }, kinds: ['call'] }]
  await executor
    .lane('claim')
    .run(declareLimits, { declarations: JSON.stringify(declared), kinds: '{call}' })
  await t.sql.query(`
    insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds, schema_version)
    values ('legacy', now(), now(), 1, 0, '{}', '{"call":null}', 45) on conflict do nothing;
    update legacy_limits set declared_at = now() - interval '1 hour'`)
}

test('one-off processes remove nothing of a paused worker, and alone they change a kind', async () => {
  await using t = await setupReplicas()
  const worker = await start(t.mill, call({ concurrency: 1 }))
  await worker.pause()
  const seen: unknown[] = []
  const look = async (): Promise<void> =>
    void seen.push([(await t.mill.kinds.get('call'))?.limits, await limitsOf(t.mill)])
  await t.mill.enqueue(call())
  await t.mill.worker().handle(call(), look).run({ until: 'idle' })
  const other = await t.join()
  await other.claim({ kinds: [call()] })
  await look()
  await other.close()
  await worker.stop()
  await look()
  await t.mill.claim({ kinds: [call({ concurrency: 8 })] })
  await look()
  expect(seen).toEqual([1, 1, 1, 8].map((concurrency) => [{ concurrency }, { concurrency }]))
})

test('a worker drops the limit of a killed one within a minute, and then reports twice a minute', async () => {
  await using t = await manualReplicas()
  await using executor = await executorOn(t, t.clock)
  await start(t.mill, call({ concurrency: 5 }))
  await startProcess(executor, [call({ concurrency: 1 }, 'other')])
  await t.pass(30_000, 5_000)
  expect(await limitsOf(t.mill)).toEqual({ concurrency: 1 })
  await t.pass(25_000, 5_000)
  expect(await limitsOf(t.mill)).toEqual({ concurrency: 5 })
  const before = t.statements.count('publish_kinds')
  await t.pass(60_000, 5_000)
  expect(t.statements.count('publish_kinds') - before).toBe(2)
})

test('a worker that counted as dead gets its limit back with its next report', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const frozen = await startProcess(executor, [call({ concurrency: 1 })])
  const other = await startProcess(executor, [call()])
  for (const _ of range(2)) {
    t.clock.advance(40_000)
    await other.report()
  }
  expect(await limitsOf(t.mill)).toEqual({})
  await frozen.report()
  expect(await limitsOf(t.mill)).toEqual({ concurrency: 1 })
})

test('of two rates the slower applies, with the smaller burst', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const slower = call({ rate: { limit: 100, per: '1h', burst: 50 } })
  await startProcess(executor, [call({ rate: { limit: 10, per: '1s', burst: 3 } })])
  await t.mill.enqueueMany(
    slower,
    range(10).map(() => undefined),
  )
  expect(await t.mill.claim({ kinds: [slower], limit: 10 })).toHaveLength(3)
  expect(await limitsOf(t.mill)).toEqual({ rate: { limit: 100, per: 3_600_000, burst: 3 } })
})

test(
  'the audit log has each change of an effective limit, but none that an override hides',
  SLOW,
  async () => {
    await using t = await setup()
    await t.mill.queues.limit('api', { concurrency: 3 }, { why: 'manual' })
    const rate = { limit: 5, per: 1_000 }
    for (const limits of [{ concurrency: 9 }, { perGroup: { rate } }, { perGroup: { rate } }, {}])
      await (await start(t.mill, call(limits))).stop()
    expect((await t.mill.decisions.list().page()).items).toMatchObject([
      { what: 'set-queue', name: 'api', detail: 'limits-removed', why: 'declared limits: none' },
      { detail: 'limits-set', why: 'declared limits: perGroup.rate 5 per 1000 ms' },
      { why: 'manual' },
    ])
  },
)

test('workers that start together agree on the strictest limit', SLOW, async () => {
  await using t = await setupReplicas()
  const mills = await Promise.all(range(6).map(() => t.join({ connections: 4 })))
  await Promise.all(mills.map((mill, index) => start(mill, call({ concurrency: 1 + (index % 3) }))))
  expect(await limitsOf(t.mill)).toEqual({ concurrency: 1 })
  const { rows } = await t.sql.query('select version from kind_declarations order by 1')
  expect(rows.map(({ version }) => version)).toEqual([1, 2, 3])
})

test('a date that differs at each start neither makes a declaration new nor fills the table', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const old = (): JobKind => defineJob('call', { expires: new Date(t.clock.now() + 60_000) })
  await startProcess(executor, [old()])
  await startProcess(executor, [defineJob('call', { timeout: 1_000 })])
  for (const _ of range(60)) {
    t.clock.advance(1)
    const restarted = await startProcess(executor, [old()])
    expect((await t.mill.kinds.get('call'))?.options).toEqual({ timeout: 1_000 })
    await restarted.close()
  }
  expect(await countOf(t.sql, 'kind_declarations')).toBe(51)
})

test.each([undefined, 5])(
  'release 0.2.0 with limit %s loosens nothing until the rollback is complete',
  SLOW,
  async (concurrency) => {
    await using t = await setup()
    const worker = await start(t.mill, call({ concurrency: 2 }))
    await startLegacy(t, concurrency)
    expect(await limitsOf(t.mill)).toEqual({ concurrency: 2 })
    expect(await countOf(t.sql, 'decisions')).toBe(1)
    await worker.stop()
    expect(await limitsOf(t.mill)).toEqual({ concurrency })
  },
)

test('a limit of release 0.2.0 holds until its last worker has gone', SLOW, async () => {
  await using t = await setup()
  await startLegacy(t, 2)
  await start(t.mill, call())
  expect(await limitsOf(t.mill)).toEqual({ concurrency: 2 })
  await t.sql.query(`delete from workers where worker = 'legacy'`)
  await start(t.mill, call())
  expect(await limitsOf(t.mill)).toEqual({})
  expect(await countOf(t.sql, 'legacy_limits')).toBe(0)
})

test('among workers of release 0.2.0 the last to start wins', SLOW, async () => {
  await using t = await setup()
  for (const concurrency of [2, 5, undefined, 1]) {
    await startLegacy(t, concurrency)
    expect(await limitsOf(t.mill)).toEqual({ concurrency })
  }
})

test('the rule holds for a role of release 0.2.0 that lacks the new tables', SLOW, async () => {
  await using t = await setup()
  await start(t.mill, call({ concurrency: 2 }))
  const role = `legacy_${process.pid}`
  await t.sql.query(`begin; create role ${role}; grant usage on schema ${t.schema} to ${role};
    grant all on queue_limits, workers to ${role}; set local role ${role};
    insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds, schema_version)
    values ('legacy', now(), now(), 1, 0, '{}', '{"call":null}', 45);
    insert into queue_limits (queue, declared, declared_by, changed_at, used_at)
    values ('api', '{}', '{}', now(), now()), ('mail', '{"concurrency":1}', '{mail}', now(), now())
    on conflict (queue) do update set declared = excluded.declared, declared_by = excluded.declared_by`)
  const { rows } = await t.sql.query('select declared from queue_limits order by queue')
  await t.sql.query('rollback')
  expect(rows.map(({ declared }) => declared)).toEqual([{ concurrency: 2 }, { concurrency: 1 }])
})

test('heartbeats of release 0.2.0 remove the limit of a killed newer worker', SLOW, async () => {
  await using t = await setup()
  await using executor = await executorOn(t)
  await startProcess(executor, [call({ concurrency: 2 })])
  await t.sql.query('update kind_publishers set seen_at = now()')
  await startLegacy(t, 5)
  for (const concurrency of [2, 5]) {
    await t.sql.query(`
      update kind_publishers set seen_at = seen_at - interval '1 minute', missed_at = missed_at - interval '1 minute';
      update workers set seen_at = now()`)
    expect(await limitsOf(t.mill)).toEqual({ concurrency })
  }
})

test.each([undefined, 9])(
  'the former queue of a kind keeps its limit until its jobs have ended, beside a kind with limit %s',
  SLOW,
  async (concurrency) => {
    await using t = await manualSetup()
    await using executor = await executorOn(t, t.clock)
    const moved = defineJob('call', { queue: 'moved', limits: { concurrency: 3 } })
    const other = call({ concurrency }, 'other')
    await (await startProcess(executor, [call({ concurrency: 1 })])).close()
    await t.mill.enqueue(other, undefined, { delay: '1d' })
    for (const _ of range(2))
      await t.mill.enqueue(call(), undefined, { group: 'acme', lease: '1h' })
    const current = await startProcess(executor, [moved, other])
    for (const _ of range(2)) {
      const handles = await t.mill.claim({ kinds: [moved], queues: ['api'], limit: 2 })
      expect(handles).toHaveLength(1)
      t.clock.advance(30_000)
      await current.report()
      expect(await limitsOf(t.mill)).toEqual({ concurrency: 1 })
      await handles[0]?.complete()
    }
    t.clock.advance(30_000)
    await current.report()
    expect(await limitsOf(t.mill)).toEqual({ concurrency })
  },
)

test(
  'after a rollback to 0.2.0 a kind can be forgotten, and the limit of that release stays',
  SLOW,
  async () => {
    await using t = await setup()
    await (await start(t.mill, call({ concurrency: 2 }))).stop()
    await startLegacy(t, 5)
    expect(await t.mill.kinds.forget('call')).toBe(true)
    await expect(t.sql.query(`select add_job('call')`)).rejects.toThrow('no worker has published')
    await expect(t.mill.kinds.forget('call')).rejects.toThrow('legacy')
    expect(await limitsOf(t.mill)).toEqual({ concurrency: 5 })
  },
)
