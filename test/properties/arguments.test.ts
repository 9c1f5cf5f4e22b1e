import { Pool } from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, defineStream, typed } from 'millrace'
import type { Mill, Run, Schema, TransactionProducer } from 'millrace'
import { testMill } from 'millrace/testing'
import { setupFleet } from '../fleet/setup.ts'
import { collect } from '../support/collect.ts'
import { databaseOfFile, poolOfFile } from '../support/file-database.ts'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { createArguments, SCHEMAS } from './arguments-values.ts'
import type { Arguments, Order, Values } from './arguments-values.ts'

// Each call is made twice with equal arguments. The first time, all of them are changed as soon as the call has
// returned. Both times it must store the same.

const tenantOf = ({ tenant }: Order): string => tenant

function defineAll(schema: Schema<Order, Order>) {
  return {
    job: defineJob('job', { input: schema, group: tenantOf, result: typed<null>() }),
    keyed: defineJob('keyed', {
      input: schema,
      dedup: { key: tenantOf, scope: 'pending', due: 'earlier' },
    }),
    merged: defineJob('merged', {
      input: schema,
      dedup: { key: 'k', scope: 'pending' },
      carry: ({ tenant }: Order) => tenant,
      merge: (_existing, { input, carry }) => ({ input, carry }),
    }),
    receiver: defineJob('receiver', { signals: { order: schema } }),
    stream: defineStream('stream', { data: schema }),
    outbox: defineOutbox('outbox', { message: schema, key: tenantOf, onDead: 'continue' }),
    parent: defineJob('parent', { input: schema, output: schema, carry: { lines: [0] } }),
  }
}

type Definitions = ReturnType<typeof defineAll>

interface Call extends Arguments, Definitions {
  readonly producer: TransactionProducer
  readonly mill: Mill
  /** The ids of a `receiver` and a `job`. */
  readonly ids: readonly [string, string]
}

const WRITES: Record<string, (call: Call) => Promise<unknown>> = {
  enqueue: (c) => c.producer.enqueue(c.job, c.order(), c.options()),
  'enqueue with a key': (c) => c.producer.enqueue(c.keyed, c.order(), c.options()),
  'enqueue with a merge': (c) => c.producer.enqueue(c.merged, c.order()),
  enqueueMany: (c) =>
    c.producer.enqueueMany(
      c.job,
      c.many((order) => order),
      c.options(),
    ),
  'enqueueMany with a function': (c) => {
    const options = c.options()
    const inputs = c.many((order) => order)
    return c.producer.enqueueMany(c.keyed, inputs, () => options)
  },
  'the options of an iterator': (c) =>
    c.producer.enqueueMany(
      c.job,
      [
        { tenant: 't', lines: [] },
        { tenant: 't', lines: [] },
      ].values(),
      c.options(),
    ),
  publish: (c) => c.producer.publish(c.stream, c.order(), c.pass({ key: 'k' })),
  publishMany: (c) =>
    c.producer.publishMany(
      c.stream,
      c.many((data) => ({ data, key: 'k' })),
    ),
  send: (c) => c.producer.send(c.outbox, c.order(), c.pass({ group: 'g', cost: 2 })),
  signal: (c) => {
    const options = c.pass({ id: 'i' })
    return c.producer.signal(c.receiver, c.pass([c.ids[0]]), 'order', c.order(), options)
  },
  schedule: (c) => {
    const { at: startAt, retry } = c.options()
    const options = { kind: c.job, input: c.order(), every: 1_000, startAt, retry }
    return c.producer.schedule('schedule', c.pass(options))
  },
  'jobs.cancel': (c) => c.producer.jobs.cancel(c.pass([...c.ids]), c.pass({ by: 'ada' })),
}

// A transaction has none of these.
const CHANGES: typeof WRITES = {
  'jobs.signal': (c) =>
    c.mill.jobs.signal(c.receiver, c.pass({ id: [c.ids[0]] }), 'order', c.order(), { id: 'i' }),
  'jobs.copy': (c) => c.mill.jobs.copy(c.ids[1], c.pass({ kind: c.job, input: c.order() })),
  'jobs.reschedule': (c) =>
    c.mill.jobs.reschedule(
      c.pass({ id: [...c.ids], text: 'first' }),
      c.pass({ at: c.options().at }),
    ),
}

const STORED = [
  `select j.kind, j.queue, payload::text, j.priority, j.dedup_key, options::text, expires_at,
     case when due_at > '2030-01-01' then due_at end, r.job_id is null as has_ended
   from jobs j left join ready r on r.job_id = j.id order by j.id`,
  'select carry::text from carries',
  'select key, data::text from event_inbox order by place',
  'select key from outbox_line',
  'select name, value::text, key from signals',
  'select kind, queue, payload::text, options::text, every_ms, next_fire_at from schedules',
]
const TABLES = 'jobs ready finished journal carries event_inbox outbox_line signals schedules'

async function takeStored({ sql }: ManualSetup): Promise<unknown> {
  const stored = []
  for (const text of STORED) stored.push((await sql.query(text)).rows)
  await sql.query(TABLES.replaceAll(/\w+/g, 'delete from $&;'))
  return stored
}

const ARRAY: Values = { skus: [37, 4], isInstance: false, isSet: false, count: 2 }
const SET: Values = { skus: [8], isInstance: true, isSet: true, count: 3 }

// What a call waits for decides when it reads its arguments: an asynchronous schema, the defaults, both or neither.
const CASES = [
  { schema: SCHEMAS.async, isIdle: true, values: ARRAY },
  { schema: SCHEMAS.async, isIdle: false, values: SET },
  { schema: SCHEMAS.typed, isIdle: true, values: SET },
  { schema: SCHEMAS.typed, isIdle: false, values: ARRAY },
  { schema: SCHEMAS.jsonOf, isIdle: false, values: { ...SET, isInstance: false, count: 1 } },
  { schema: SCHEMAS.sync, isIdle: true, values: { ...ARRAY, isInstance: true, count: 1 } },
]

async function assertSameResults(
  resultOf: (each: Case, isChanged: boolean) => Promise<unknown>,
  cases = CASES,
): Promise<void> {
  for (const [index, { schema, ...rest }] of cases.entries()) {
    const each = { ...rest, definitions: defineAll(schema()) }
    expect(await resultOf(each, true), `case ${index}`).toEqual(await resultOf(each, false))
  }
}

interface Case {
  readonly values: Values
  readonly definitions: Definitions
  /** The client has to read the defaults of the queues first. */
  readonly isIdle: boolean
}

describe.each(['a client', 'a transaction', 'a member of a fleet'])('in %s', (where) => {
  const isTransaction = where === 'a transaction'
  for (const [name, write] of Object.entries({ ...WRITES, ...(!isTransaction && CHANGES) })) {
    const isQuick = where === 'a client' || (isTransaction && name.endsWith('Many'))
    test(`${name} stores its arguments as they were`, slowUnless(isQuick), async () => {
      await using t = await manualSetup()
      const members = { acme: { database: t.url, schema: t.schema } }
      const isFleet = where === 'a member of a fleet'
      const mill = isFleet ? await (await setupFleet({ members }, t.clock)).get('acme') : t.mill
      await assertSameResults(async ({ values, definitions, isIdle }, isChanged) => {
        const first = { tenant: 'the first', lines: [] }
        // Another definition, so that the call under test may be the first to use its schema.
        const { receiver, job, merged } = defineAll(typed())
        const [{ id: receiverId }, { id: jobId }] = await Promise.all([
          mill.enqueue(receiver),
          mill.enqueue(job, first),
        ])
        await mill.enqueue(merged, first)
        if (isIdle) t.clock.advance(6_000)
        if (isTransaction) await t.sql.query('begin')
        const producer = isTransaction ? mill.in(t.sql) : mill
        const passed = createArguments(values)
        const ids = [receiverId, jobId] as const
        const written = write({ ...passed, ...definitions, producer, mill, ids })
        if (isChanged) passed.change()
        await written
        if (isTransaction) await t.sql.query('commit')
        return takeStored(t)
      })
    })
  }
})

type RunCall = Arguments & Definitions & { readonly run: Run<Definitions['parent']> }

const RUN_WRITES: Record<string, (call: RunCall) => unknown> = {
  enqueue: (c) => c.run.enqueue(c.job, c.order(), c.pass({ ...c.options(), name: 'next' })),
  call: (c) => c.run.call(c.job, c.order(), c.options()),
  callMany: (c) =>
    c.run.callMany(
      c.job,
      c.many((order) => order),
      c.options(),
    ),
  gather: (c) =>
    c.run.gather(
      c.job,
      c.many((order) => order),
      c.options(),
    ),
  restart: (c) => c.run.restart(c.order()),
  sleep: (c) => c.run.sleep('sleep', c.options().at),
  pause: (c) => c.run.pause(c.pass({ until: c.options().at })),
  emit: (c) => c.run.emit(c.order()),
  attach: (c) => c.run.attach(c.order()),
  checkpoint: (c) => {
    c.run.carry = c.pass({ lines: [1, 2] })
    return c.run.checkpoint()
  },
}

// Each case costs two drains, so `npm test` has two that wait: with and without a schema, for an array and a Set.
const QUICK_CASES = CASES.filter(({ schema, isIdle }) => isIdle && schema !== SCHEMAS.sync)
const RUN_TESTS = Object.entries(RUN_WRITES).flatMap(([name, write]) => [
  { name, write, cases: QUICK_CASES, when: 'while it waits' },
  { name, write, cases: CASES, when: 'in every case' },
])

for (const { name, write, cases, when } of RUN_TESTS) {
  const options = slowUnless(cases === QUICK_CASES)
  test(`run.${name} stores its arguments as they were, ${when}`, options, async () => {
    await using mill = await testMill({ database: await poolOfFile(), logger: false })
    const pool = new Pool({ connectionString: await databaseOfFile(), max: 1 })
    onTestFinished(() => pool.end())
    const select = async (text: string): Promise<unknown> =>
      (await pool.query(text.replaceAll('millrace.', `${mill.schema}.`))).rows
    await assertSameResults(async ({ values, definitions, isIdle }, isChanged) => {
      const { id } = await mill.enqueue(definitions.parent, { tenant: 'the first', lines: [] })
      let carry: unknown
      const handlers = defineHandlers().handle(definitions.parent, async ({ tenant }, run) => {
        if (tenant !== 'the first') return
        if (isIdle) mill.advance('6s')
        const passed = createArguments(values)
        const written = write({ ...passed, ...definitions, run })
        if (isChanged) passed.change()
        await written
        // The end of the run saves the carry again.
        if (name === 'checkpoint') carry = await select('select carry::text from millrace.carries')
      })
      const reports = await mill.drain(handlers)
      const jobs = await collect(mill.jobs.list())
      const stored = {
        carry,
        runs: reports.map(({ outcome, input, attachment }) => ({ outcome, input, attachment })),
        jobs: jobs.map(({ kind, input, group }) => ({ kind, input, group })),
        options: await select(
          `select options::text, expires_at, case when due_at > '2039-01-01' then due_at end
           from millrace.ready join millrace.jobs on id = job_id order by id`,
        ),
        output: await select('select content::json -> 0 -> 4 as chunks from millrace.outputs'),
      }
      expect(reports.flatMap(({ error }) => error ?? [])).toEqual([])
      const ids = [id, ...jobs.map((job) => job.id)]
      await mill.jobs.cancel(ids)
      await mill.jobs.remove(ids)
      return stored
    }, cases)
  })
}
