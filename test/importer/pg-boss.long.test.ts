import { expect, test } from 'vitest'
import { until } from '../support/until.ts'
import { assertEachRunsOnce } from './cutover.ts'
import type { Input } from './cutover.ts'
import { installPeers } from './peers.ts'
import { createFixture, reasons } from './fixture.ts'
import type { Fixture } from './fixture.ts'

const peers = installPeers()
const { PgBoss } = peers.load('pg-boss')

async function startBoss(fixture: Fixture, options: object = {}) {
  const boss = new PgBoss({
    connectionString: fixture.url,
    max: 4,
    schedule: false,
    supervise: false,
    ...options,
  })
  boss.on('error', () => undefined)
  await boss.start()
  fixture.defer(() => boss.stop())
  await boss.createQueue('mail')
  return boss
}

test('each job runs once while pg-boss works and importers are killed', async () => {
  await using fixture = await createFixture('pg-boss')
  const boss = await startBoss(fixture)
  const options = {
    batchSize: 2,
    localConcurrency: 2,
    burstWhenBatchFull: true,
    pollingIntervalSeconds: 0.5,
  }
  await assertEachRunsOnce(fixture, {
    add: (inputs) =>
      boss.insert(
        'mail',
        inputs.map((data) => ({ data })),
      ),
    work: (handle) =>
      boss.work('mail', options, (jobs: { data: Input }[]) =>
        Promise.all(jobs.map(({ data }) => handle(data))),
      ),
  })
})

test('a job keeps its text, its time and the retries that it had left', async () => {
  await using fixture = await createFixture('pg-boss')
  const boss = await startBoss(fixture, { schema: 'old_jobs' })
  const id = await boss.send(
    'mail',
    {},
    { retryLimit: 4, retryDelay: 600, priority: 2, expireInSeconds: 90, retentionSeconds: 3_600 },
  )
  await boss.fetch('mail')
  await boss.fail('mail', id)
  const [old] = await fixture.sql(
    `update old_jobs.job set data = '{"n": 9007199254740993}' returning start_after, keep_until`,
  )
  expect(await fixture.run('--from-schema', 'old_jobs')).toMatchObject({ code: 0, moved: 1 })
  const [row] = await fixture.sql('select id, payload::text, options::text from millrace.jobs')
  expect(row).toMatchObject({
    payload: '{"n": 9007199254740993}',
    options: expect.stringContaining('90000'),
  })
  expect(await fixture.mill.jobs.get(String(row?.['id']))).toMatchObject({
    priority: 3,
    failureLimit: 4,
    dueAt: old?.['start_after'],
    expiresAt: old?.['keep_until'],
  })
  expect(await boss.getJobById('mail', id)).toBeNull()
})

test('a dry run names what cannot move, and the import does what it reported', async () => {
  await using fixture = await createFixture('pg-boss')
  const boss = await startBoss(fixture)
  for (const policy of ['short', 'stately', 'singleton']) {
    await boss.createQueue(policy, { policy })
    await boss.send(policy, {}, { singletonKey: 'a' })
  }
  await boss.fetch('stately')
  await boss.send('stately', {}, { singletonKey: 'a' })
  await boss.send('stately', {}, { singletonKey: 'b' })
  await boss.createQueue('dead')
  await boss.createQueue('dying', { deadLetter: 'dead', retryLimit: 0 })
  await boss.send('dying')
  await boss.fail('dying', (await boss.fetch('dying'))[0].id)
  await boss.send('mail', {}, { group: { id: 'g' } })
  await boss.flow([
    { ref: 'a', name: 'mail' },
    { ref: 'b', name: 'mail', dependsOn: ['a'] },
  ])
  await boss.schedule('mail', 'FREQ=MONTHLY;BYDAY=-1FR;BYHOUR=17')

  const dry = await fixture.run('--dry-run')
  expect(dry.schedules).toMatchObject([
    { outcome: 'stays', notes: [expect.stringContaining('recurrence')] },
  ])
  for (const line of [
    'dead 1 in a dead letter',
    'mail 1 has a group',
    'mail 2 part of a flow',
    'singleton 1 policy singleton',
    'stately 1 running',
    'stately 1 must not run concurrently',
  ]) {
    expect(reasons(dry)).toContain(line)
  }
  expect(await fixture.run()).toEqual({ ...dry, dryRun: false })
  expect(await fixture.sql('select kind, dedup_key from millrace.ready order by kind')).toEqual([
    { kind: 'short', dedup_key: 'a' },
    { kind: 'stately', dedup_key: 'b' },
  ])
  expect(await fixture.run('--ignore', 'order,limits,dead-letters')).toMatchObject({
    moved: 3,
    left: 4,
  })
})

test('the keys of a singleton queue become groups, while none of their jobs runs', async () => {
  await using fixture = await createFixture('pg-boss')
  const boss = await startBoss(fixture)
  await boss.createQueue('debit', { policy: 'singleton' })
  for (let count = 0; count < 2; count += 1) await boss.send('debit', {}, { singletonKey: 'busy' })
  const [{ id }] = await boss.fetch('debit')
  await boss.send(
    'debit',
    {},
    { singletonKey: 'a', priority: 2, startAfter: new Date('2100-01-01') },
  )
  await boss.send('debit', {}, { singletonKey: 'a' })
  await boss.send('debit')
  await boss.send('debit', {}, { singletonKey: 'x'.repeat(201) })
  await boss.send('debit', {}, { singletonKey: 'b', group: { id: 'acme' } })
  await boss.schedule('debit', '0 6 1 1 *', {}, { singletonKey: 'yearly' })
  await boss.createQueue('credit', { policy: 'key_strict_fifo' })
  await boss.send('credit', {}, { singletonKey: 'a' })

  const report = await fixture.run(fixture.module)
  expect(report).toMatchObject({ moved: 3, left: 5 })
  for (const reason of ['a job that stays', '200 bytes', 'only one group', 'needs an outbox'])
    expect(reasons(report)).toContain(reason)
  const jobs = (await fixture.mill.jobs.list({ group: 'a' }).page()).items
  expect(jobs.toSorted((a, b) => a.priority - b.priority)).toMatchObject([
    { priority: 3, dueAt: new Date('2100-01-01'), dedupKey: null },
    { priority: 5, waiting: 'due', dedupKey: null },
  ])
  expect(await fixture.mill.schedules.list()).toMatchObject([{ group: 'yearly' }])

  await boss.complete('debit', id)
  expect(await fixture.run(fixture.module, '--ignore', 'limits')).toMatchObject({ moved: 2 })
  const groups = (await fixture.mill.queues.groups('accounts').page()).items
  expect(groups.map(({ group }) => group)).toEqual(['a', 'b', 'busy', 'debit'])
})

test('a job keeps its group if its queue has limits for groups, and tiers are named', async () => {
  await using fixture = await createFixture('pg-boss')
  const boss = await startBoss(fixture)
  const group = { id: 'acme', tier: 'gold' }
  await boss.createQueue('sync')
  await boss.createQueue('ledger', { policy: 'singleton' })
  for (const queue of ['mail', 'sync']) await boss.send(queue, { n: 1 }, { group })
  await boss.schedule('sync', '0 6 1 1 *', {}, { group })
  await boss.schedule('sync', '0 6 1 1 *', {}, { group, key: 'slot', singletonSeconds: 60 })
  await boss.send('ledger', {}, { singletonKey: 'a' })

  const report = await fixture.run(fixture.module)
  expect(reasons(report)).toMatch(/^mail 1 has a group.*perGroup.*--ignore limits$/)
  expect(report.jobs.at(-1)?.notes[0]?.text).toContain('tier "gold"')
  expect(report.schedules.map(({ outcome }) => outcome)).toEqual(['moves', 'stays'])
  expect(await fixture.mill.schedules.list()).toMatchObject([{ queue: 'sync', group: 'acme' }])
  expect(await fixture.sql('select kind, group_name from millrace.all_jobs order by kind')).toEqual(
    [
      { kind: 'ledger', group_name: null },
      { kind: 'sync', group_name: 'acme' },
    ],
  )
  expect(await fixture.mill.outboxes.list()).toMatchObject([{ outbox: 'ledger' }])
})

test('a key of a strict queue stays while a job of it runs or has failed', async () => {
  await using fixture = await createFixture('pg-boss')
  const boss = await startBoss(fixture)
  await boss.createQueue('ledger', { policy: 'key_strict_fifo', retryLimit: 0 })
  for (const singletonKey of ['a', 'a', 'b', 'b']) await boss.send('ledger', {}, { singletonKey })
  const [{ id }] = await boss.fetch('ledger')
  expect(await fixture.run(fixture.module)).toMatchObject({ moved: 2, left: 2 })
  await boss.fail('ledger', id)
  expect(reasons(await fixture.run(fixture.module))).toContain('blocks its key')
  await boss.retry('ledger', id)
  expect(await fixture.run(fixture.module)).toMatchObject({ moved: 2, left: 0 })
})

test.each([true, false])(
  'a time that has just passed gets one job; pg-boss has fired: %s',
  async (schedule) => {
    await using fixture = await createFixture('pg-boss')
    const boss = await startBoss(fixture, {
      schedule,
      cronMonitorIntervalSeconds: 1,
    })
    const at = new Date(Date.now() - 1_000)
    const cron = `${at.getUTCSeconds()} ${at.getUTCMinutes()} * * * *`
    await boss.schedule('mail', cron, { n: 1 }, { key: 'hourly' })
    await fixture.sql(
      `update pgboss.schedule set created_on = now() - interval '1 minute', sent_on = now() - interval '1 minute'`,
    )
    if (schedule)
      await until(
        async () => (await fixture.sql(`select from pgboss.job where name = 'mail'`)).length,
      )
    await until(async () => (await fixture.run(fixture.module)).code === 0)
    expect(await boss.getSchedules()).toEqual([])
    expect(await fixture.sql('select payload from millrace.jobs')).toEqual([{ payload: { n: 1 } }])
    expect(await fixture.mill.schedules.list()).toMatchObject([
      {
        name: 'mail/hourly',
        cron,
        queue: 'post',
        nextFireAt: new Date(at.setMilliseconds(0) + 3_600_000),
      },
    ])
  },
)
