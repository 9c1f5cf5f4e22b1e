import { expect, test } from 'vitest'
import { typed } from '../../src/core/schema.ts'
import { defineJob } from '../../src/jobs/define/kind.ts'
import { defineOutbox } from '../../src/outbox/outbox.ts'
import { manualReplicas } from '../limits/replicas.ts'
import { gate } from '../support/gate.ts'
import { assertEachJobInOneTable, manualSetup, countRows, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

const message = typed<string>()
const mails = defineOutbox('mails', {
  message,
  key: () => 'k',
  onDead: 'continue',
  retry: { failures: 1 },
})

const loose = defineOutbox('loose', { message })

/** Ends the first message without a notification, as if its worker died right afterwards. */
async function endSilently(t: Setup, from: 'ready' | 'leases', state: string): Promise<void> {
  await t.sql.query(
    `with gone as (delete from ${from} where job_id = (select job_id from outbox_heads) returning *)
     insert into finished (job_id, state, kind, queue, run, failures, finished_at)
     select job_id, $1, kind, queue, 1, 0, now() from gone`,
    [state],
  )
}

test(
  'if a worker dies after a delivery, another one delivers the next message of the key within a second',
  { tags: ['slow'] },
  async () => {
    await using t = await manualReplicas()
    const names: string[] = []
    await t.mill.send(mails, 'a', { delay: '1h' })
    await t.mill.send(mails, 'b')
    await using worker = t.mill.worker().deliver(mails, (name) => void names.push(name))
    await worker.start()
    await until(async () => (await t.sql.query('select from outbox_heads')).rows.length === 1)
    // A worker also scans when it begins to listen.
    await t.listening(1)
    await t.statements.quiet()
    await endSilently(t, 'ready', 'completed')
    await t.pass(1_000)
    await until(() => names.length === 1)
    expect(names).toEqual(['b'])
  },
)

test(
  'if the first message of a key is cancelled by force its run does not count, and the next one is delivered',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const runs = gate()
    await using worker = t.mill.worker().deliver(mails, (name) => runs.enter(name))
    await worker.start()
    const { id } = await t.mill.send(mails, 'a')
    await t.mill.send(mails, 'b')
    await until(() => runs.now === 1)
    await t.mill.jobs.cancel(id, { force: true })
    await until(() => runs.names.length === 2)
    expect(runs.names).toEqual(['a', 'b'])
    runs.open()
    await until(async () => (await countRows(t.sql, t.schema)).finished === 2)
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
  },
)

test(
  'a message whose lease expired is recovered; if that makes it dead, the next one of its key is delivered',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const names: string[] = []
    const { id } = await t.mill.send(mails, 'lost')
    await t.mill.send(mails, 'next')
    // Delivered by a worker that was killed an hour ago.
    await t.sql.query(`
    with gone as (delete from ready where job_id = '${id}' returning *),
    expired as (
      insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority, dedup_key)
      select job_id, 'a worker that died', queue, kind, now() - interval '1 hour', now() - interval '1 hour', now(), lease_ms, 1, 0, priority, dedup_key
      from gone
    )
    insert into outbox_heads (kind, key, job_id) values ('mails', 'k', '${id}')`)
    await using worker = t.mill.worker().deliver(mails, (name) => void names.push(name))
    await worker.start()
    await until(() => names.length === 1)
    expect(names).toEqual(['next'])
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'dead', reason: 'failed' })
    await until(async () => (await countRows(t.sql, t.schema)).finished === 2)
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test('a message released at shutdown is still the first one of its key', async () => {
  await using t = await setup()
  const runs = gate()
  const first = t.mill.worker().deliver(mails, (name) => runs.enter(name))
  await first.start()
  await t.mill.send(mails, 'a')
  await t.mill.send(mails, 'b')
  await until(() => runs.now === 1)
  await first.stop({ grace: 0 })
  const names: string[] = []
  await using second = t.mill.worker().deliver(mails, (name) => void names.push(name))
  await second.start()
  await until(() => names.length === 2)
  expect(names).toEqual(['a', 'b'])
})

test(
  'without hints messages are delivered one after another, without waiting for a poll',
  { tags: ['slow'] },
  async () => {
    await using t = await manualReplicas({ wake: 'poll' })
    const names: string[] = []
    await using worker = t.mill
      .worker({ poll: '1s' })
      .deliver(mails, (name) => void names.push(name))
    await worker.start()
    const all = Array.from({ length: 30 }, (_, nth) => String(nth))
    await Promise.all(all.map((name) => t.mill.send(mails, name)))
    await t.pass(1_000)
    await until(() => names.length === all.length)
    expect(names).toEqual(all)
  },
)

test(
  'a worker that listens finds what was sent without hints at its next poll',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await using other = await manualSetup({ schema: t.schema, wake: 'poll' })
    using watched = watchStatements(t.schema)
    const names: string[] = []
    await using worker = t.mill
      .worker({ poll: '5s' })
      .deliver(mails, (name) => void names.push(name))
    await worker.start()
    // Once at its start, and once when it begins to listen.
    await until(() => watched.count('take_turns') >= 2)
    await watched.quiet()
    await other.mill.send(mails, 'unannounced')
    t.clock.advance(5_000)
    await until(() => names.length === 1)
  },
)

test(
  'rows in outbox_line of dead and cancelled messages are deleted with their records',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { id } = await t.mill.send(mails, 'a', { delay: '1h' })
    await t.mill.send(mails, 'b', { delay: '1h' })
    const first = t.mill.worker().deliver(mails, () => undefined)
    await first.start()
    await until(async () => (await t.sql.query('select from outbox_heads')).rows.length === 1)
    await t.mill.jobs.cancel(id)
    const isOver = async (): Promise<number> =>
      (await t.sql.query('select from outbox_line where is_over')).rows.length
    await until(async () => (await isOver()) === 1)
    await first.stop()
    await t.mill.jobs.cleanup({ finishedBefore: 0 })
    expect(await isOver()).toBe(1)
    await using second = t.mill.worker().deliver(mails, () => undefined)
    await second.start()
    await until(async () => (await isOver()) === 0)
  },
)

test(
  'a worker without outbox handlers sends no statements about outboxes',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    using watched = watchStatements(t.schema)
    const plain = defineJob('plain', { input: typed<string>() })
    await using worker = t.mill.worker().handle(plain, () => undefined)
    await worker.start()
    await t.mill.send(mails, 'nobody delivers it')
    await t.mill.enqueue(plain, 'a job')
    await until(async () => (await countRows(t.sql, t.schema)).finished === 1)
    await watched.quiet()
    expect(watched.names).toContain('complete_alike_runs')
    expect(watched.count('take_turns')).toBe(0)
    expect(watched.count('ended_heads')).toBe(0)
  },
)

test('messages without a key need no statement for their order', { tags: ['slow'] }, async () => {
  await using t = await setup()
  using watched = watchStatements(t.schema)
  await using worker = t.mill.worker().deliver(loose, () => undefined)
  await worker.start()
  await until(() => watched.count('take_turns') > 0)
  await watched.quiet()
  const turns = watched.count('take_turns')
  await t.mill.send(loose, 'no key')
  await until(async () => (await countRows(t.sql, t.schema)).finished === 1)
  await watched.quiet()
  expect(watched.count('take_turns')).toBe(turns)
})

test(
  'many messages that arrive at once are put in order without pauses between the statements',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    using watched = watchStatements(t.schema)
    const held = await t.session()
    await held.query('begin')
    for (let nth = 0; nth < 1_000; nth += 1) {
      await t.mill.in(held).send(mails, String(nth), { key: `key ${nth % 500}` })
    }
    await held.query('commit')
    const last = new Map<string, number>()
    const disorder: string[] = []
    await using worker = t.mill.worker({ concurrency: 50 }).deliver(mails, (name, { key }) => {
      if ((last.get(key ?? '') ?? -1) > Number(name)) disorder.push(name)
      last.set(key ?? '', Number(name))
    })
    await worker.start()
    await until(async () => (await countRows(t.sql, t.schema)).finished === 1_000)
    expect(disorder).toEqual([])
    expect(last.size).toBe(500)
    expect(watched.count('take_turns')).toBeGreaterThan(5)
    await until(async () => (await t.sql.query('select from outbox_heads')).rows.length === 0)
    expect((await t.sql.query('select from outbox_line')).rows).toEqual([])
  },
)

test(
  'a message that expires while it waits, or when it is the first of its key, lets the next one follow',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const names: string[] = []
    await t.mill.queues.set('default', { expires: '90s' })
    await t.mill.send(mails, 'head', { delay: '1m' })
    // A call cannot make it due after its expiry.
    await t.sql.query(`update outbox_line set due_at = due_at + interval '1 minute'`)
    await t.mill.send(mails, 'waits')
    await t.mill.queues.set('default', { expires: '1h' })
    await t.mill.send(mails, 'last')
    await using worker = t.mill.worker().deliver(mails, (name) => void names.push(name))
    await worker.start()
    await until(async () => (await t.sql.query('select from outbox_heads')).rows.length === 1)
    await until(
      () => {
        t.clock.advance(1_000)
        return names.length === 1
      },
      { every: 20 },
    )
    expect(names).toEqual(['last'])
    await until(async () => (await countRows(t.sql, t.schema)).finished === 3)
  },
)

test(
  'many cancelled messages in a row are skipped without pauses',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const held = await t.session()
    await held.query('begin')
    for (let nth = 0; nth < 400; nth += 1) await t.mill.in(held).send(mails, String(nth))
    await held.query('commit')
    await t.mill.send(mails, 'last')
    await t.mill.jobs.cancel({ kind: 'mails', createdBefore: await middleOf(t) })
    const names: string[] = []
    await using worker = t.mill.worker().deliver(mails, (name) => void names.push(name))
    await worker.start()
    await until(() => names.includes('last'))
    // One that was created in the same millisecond may not have been cancelled.
    expect(names.length).toBeLessThan(10)
  },
)

/** Between the last message and those before it. */
async function middleOf(t: Setup): Promise<Date> {
  const { rows } = await t.sql.query<{ at: Date }>('select max(created_at) as at from jobs')
  return rows[0]?.at ?? new Date(0)
}
