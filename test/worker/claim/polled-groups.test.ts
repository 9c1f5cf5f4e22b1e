import { ulid } from 'ulid'
import { beforeEach, expect, test } from 'vitest'
import { resetLastId } from '../../../src/core/id.ts'
import { createEngine } from '../../../src/database/connect.ts'
import { connect } from '../../../src/client.ts'
import { defineJob, typed } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { openSettings } from '../../../src/open-options.ts'
import type { OpenOptions } from '../../../src/open-options.ts'
import { manualReplicas, range, SLOW } from '../../limits/replicas.ts'
import type { ManualReplicas } from '../../limits/replicas.ts'
import { NOON } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'
import { warningsInto } from '../../support/warnings.ts'

const mail = defineJob('mail', { input: typed<string>(), signals: { go: typed<null>() } })
const other = defineJob('other', { input: typed<string>() })
const DAY_MS = 86_400_000
// More groups than one statement of a search reads.
const MANY = range(2_100).map(String)

beforeEach(resetLastId)

const addReminders = (mill: Mill, users = MANY): Promise<unknown> =>
  mill.enqueueMany(mail, users, (user) => ({ group: `user-${user}`, delay: '7d' }))

/** A worker whose searches take `costs` milliseconds for each statement, on the manual clock. */
async function startWorker(
  t: ManualReplicas,
  costs: Readonly<Record<string, number>>,
  { queues = ['default'], ...options }: OpenOptions & { queues?: readonly string[] } = {},
) {
  const started: string[] = []
  const warnings: string[] = []
  const engine = await createEngine(t.url)
  const openSession = engine.connect.bind(engine)
  engine.connect = async (sessionOptions) => {
    const session = await openSession(sessionOptions)
    const send = session.query.bind(session)
    session.query = async (query) => {
      const rows = await send(query)
      const worked = costs[query.name]
      if (worked === undefined) return rows
      t.clock.advance(worked)
      return rows.map((row) => ({ ...row, worked }))
    }
    return session
  }
  const settings: OpenOptions = { wake: 'poll', logger: warningsInto(warnings), ...options }
  const mill = await connect(
    engine,
    openSettings({ ...settings, schema: t.schema }, false),
    t.clock,
  )
  await mill
    .worker({ queues })
    .handle(mail, async (name, run) => {
      if (name === 'signal') await run.waitFor('go')
      if (name === 'retry' && run.number === 1) throw new Error('once')
      started.push(name)
    })
    .start()
  await t.idle()
  return { started, warnings, [Symbol.asyncDispose]: () => mill.close() }
}

/** A poll interval, and the few milliseconds between finding a job and claiming it. */
async function passPoll(t: ManualReplicas): Promise<void> {
  await t.pass(1_000)
  await t.pass(100, 50)
}

for (const queue of ['default', 'def*', '*'])
  test(
    `beside many groups with a delayed job, a worker of "${queue}" finds any due job in one poll`,
    slowUnless(queue === 'default'),
    async () => {
      await using t = await manualReplicas({ wake: 'poll' })
      // `add_job` uses the server's time, which must not be in the worker's future.
      t.clock.advance(Math.max(0, Date.now() - NOON) + DAY_MS)
      await addReminders(t.mill)
      const moved = await t.mill.enqueue(mail, 'moved', { group: 'user-7', delay: '1d' })
      const tx = await t.session()
      await tx.query('begin')
      await t.mill.in(tx).enqueue(mail, 'late commit', { group: 'user-8' })
      t.clock.advance(60_000)
      await using worker = await startWorker(
        t,
        { seek_queues: 400, sweep_queues: 0 },
        { queues: [queue] },
      )
      await passPoll(t)
      const polls = t.statements.count('newest_queues')

      await tx.query('commit')
      await t.mill.jobs.reschedule(moved.id, { delay: 0 })
      await t.mill.enqueue(mail, 'new', { group: '😀', priority: 9 })
      await t.mill.enqueue(mail, 'old id', { group: 'user-1', id: ulid(NOON - DAY_MS) })
      await t.mill.enqueue(mail, 'future id', { group: 'user-2', id: ulid(t.clock.now() + DAY_MS) })
      await t.sql.query(`select add_job('mail', '"sql"'::json, group_name => 'a')`)
      await t.mill.enqueueMany(other, MANY, (user) => ({ group: `user-${user}` }))
      const sweeps = t.statements.count('sweep_queues')
      await passPoll(t)
      await until(() => worker.started.length === 6)
      expect(t.statements.count('sweep_queues') - sweeps).toBe(1)
      expect(t.statements.count('seek_queues')).toBe(2)
      expect(t.statements.count('newest_queues')).toBe(polls)
      expect(worker.warnings).toEqual([])
    },
  )

test('sweeps find a retry, a signalled workflow and a burst of new groups', SLOW, async () => {
  await using t = await manualReplicas({ wake: 'poll' })
  await addReminders(t.mill)
  const { id } = await t.mill.enqueue(mail, 'signal', { group: 'user-1' })
  await using worker = await startWorker(t, { seek_queues: 400, sweep_queues: 0 })
  await t.mill.enqueue(mail, 'retry', {
    group: 'user-2',
    retry: { backoff: { type: 'fixed', base: '1s' } },
  })
  await t.mill.signal(mail, id, 'go', null)
  await t.pass(5_000, 500)
  await until(() => worker.started.length === 2)
  await t.mill.enqueueMany(mail, MANY, (user) => ({ group: `new-${user}` }))
  await passPoll(t)
  await until(() => worker.started.length === MANY.length + 2)
  expect(t.statements.count('seek_queues')).toBe(2)
})

test('an idle worker with few groups sends no further statement', async () => {
  await using t = await manualReplicas({ wake: 'poll' })
  await addReminders(t.mill, ['a', 'b'])
  await using _ = await startWorker(t, { seek_queues: 1 })
  await t.passUntil(() => t.statements.count('seek_queues') >= 3, 1_000)
  expect(['sweep_queues', 'newest_queues'].map(t.statements.count)).toEqual([0, 0])
})

test('between slow searches, a new job starts within a poll, also if its clock is seconds off', async () => {
  await using t = await manualReplicas({ wake: 'poll' })
  await addReminders(t.mill, ['a'])
  await using worker = await startWorker(t, { seek_queues: 900 })
  await t.mill.enqueue(mail, 'not served', { queue: 'elsewhere', group: 'a' })
  for (const skew of [-3_000, 0, 3_000])
    await t.mill.enqueue(mail, 'new', { group: `${skew}`, id: ulid(t.clock.now() + skew) })
  await passPoll(t)
  await t.completed(3)
  expect(worker.started).toEqual(['new', 'new', 'new'])
  expect(t.statements.count('seek_queues')).toBe(1)
})

test('a job behind more new jobs than a poll reads waits for the search', SLOW, async () => {
  await using t = await manualReplicas({ wake: 'poll' })
  await addReminders(t.mill, ['a'])
  await using worker = await startWorker(t, { seek_queues: 400 })
  await t.mill.enqueue(mail, 'hidden', { group: 'b' })
  await t.mill.enqueueMany(other, range(5_000).map(String))
  await t.passUntil(() => worker.started.length === 1, 1_000)
  expect(t.statements.count('seek_queues')).toBe(2)
})

test('a worker warns once, when slow searches have delayed a job', async () => {
  await using t = await manualReplicas({ wake: 'poll' })
  await addReminders(t.mill, ['a'])
  await using worker = await startWorker(t, { seek_queues: 150 })
  await t.passUntil(() => t.statements.count('seek_queues') >= 3, 3_000)
  expect(worker.warnings).toEqual([])
  for (const count of [1, 2]) {
    await t.mill.enqueue(mail, 'old id', { group: `${count}`, id: ulid(NOON - DAY_MS) })
    await t.passUntil(() => worker.started.length === count, 3_000)
  }
  expect(worker.warnings).toEqual([expect.stringMatching(/groups .* every 3 seconds.* listenUrl/)])
})

test('with listenUrl, as the warning advises, such jobs start at once and nothing warns', async () => {
  await using t = await manualReplicas()
  await addReminders(t.mill, ['a'])
  await using worker = await startWorker(
    t,
    { seek_queues: 150 },
    { wake: 'listen', listenUrl: t.url },
  )
  await t.listening(1)
  await t.passUntil(() => t.statements.count('seek_queues') >= 3, 10_000)
  await t.mill.enqueue(mail, 'old id', { group: 'b', id: ulid(NOON - DAY_MS) })
  await t.completed(1)
  expect(worker.warnings).toEqual([])
})
