import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { DatabaseError, defineJob, defineOutbox, typed } from 'millrace'
import type { TransactionProducer } from 'millrace'
import { news, ship } from './fixture.ts'
import type { Fixture } from './fixture.ts'
import type { Subject } from './subject.ts'

// Strings that a library might parse, convert or mistake for placeholders.
const STRINGS = ['2030-01-01T00:00:00.000Z', '{"snake_case":1}', `$1 ? :a \\ ' " 👋`, '007']
const input = typed<string>()
const key = (text: string): string => text
const KEYED = [
  [defineJob('replace', { input, dedup: key }), 'replaced'],
  [
    defineJob('merge', { input, dedup: key, merge: (a, b) => ({ input: a.input + b.input }) }),
    'merged',
  ],
  [defineJob('live', { input, dedup: { key, scope: 'live' }, merge: 'keep' }), 'kept'],
  [defineJob('throttle', { input, dedup: { key, throttle: '1h' } }), 'kept'],
  [defineJob('debounce', { input, dedup: { key, debounce: '1h' } }), 'replaced'],
] as const
const hooks = defineOutbox('hooks', { message: input })
const undo = new Error('the card was refused')
// Libraries have error classes or messages of their own for these.
const SERVER_ERRORS = [
  ['40001', true],
  ['40P01', true],
  ['53300', true],
  ['55P03', true],
  ['57014', true],
  ['57P01', true],
  ['22001', false],
  ['22P02', false],
  ['23502', false],
  ['23503', false],
  ['23505', false],
  ['42501', false],
  ['42601', false],
  ['42P01', false],
] as const

/** Bun has the SQLSTATE in `errno`. */
const codeOf = (error: unknown): unknown => Object(error).errno ?? Object(error).code

export function enqueueChecks<Tx>(
  { mill, counts }: Fixture,
  subject: Subject<Tx>,
): Record<string, () => Promise<void>> {
  const { transact, nest } = subject
  const produce = (work: (producer: TransactionProducer) => Promise<unknown>): Promise<unknown> =>
    transact(async (tx) => void (await work(subject.inside(mill, tx))))
  async function order(tx: Tx): Promise<void> {
    await subject.insert(tx, 1)
    await subject.inside(mill, tx).enqueue(ship, 'one')
  }
  async function orderAndUndo(tx: Tx): Promise<void> {
    await order(tx)
    throw undo
  }
  async function errorOfEnqueue(queue: string): Promise<DatabaseError> {
    let error: unknown
    const ended = produce((producer) =>
      producer.enqueue(ship, 'top secret', { queue }).catch((thrown: unknown) => {
        error = thrown
        throw thrown
      }),
    )
    await assert.rejects(ended)
    assert.ok(error instanceof DatabaseError, inspect(error))
    return error
  }

  return {
    async 'a commit writes the job with the data'() {
      await transact(order)
      assert.deepEqual(await counts(), { orders: 1, jobs: 1 })
    },

    async 'a rollback writes neither'() {
      await assert.rejects(transact(orderAndUndo), undo)
      assert.deepEqual(await counts(), { orders: 0, jobs: 0 })
    },

    ...(nest && {
      async 'the rollback of a nested transaction undoes only its own job'() {
        await transact(async (tx) => {
          await assert.rejects(nest(tx, orderAndUndo), undo)
          await order(tx)
        })
        assert.deepEqual(await counts(), { orders: 1, jobs: 1 })
      },
    }),

    async 'the whole database is rejected'() {
      assert.throws(() => subject.whole(mill), /this is a pool or a whole database/)
    },

    async 'a call after the end writes nothing'() {
      const kept: [Tx, TransactionProducer][] = []
      await transact(async (tx) => void kept.push([tx, subject.inside(mill, tx)]))
      const [[tx, producer]] = kept
      await assert.rejects(producer.enqueue(ship, 'late'), /its transaction has ended/)
      await assert.rejects(producer.enqueueMany(ship, STRINGS), /its transaction has ended/)
      await assert.rejects(
        async () => subject.inside(mill, tx).enqueue(ship, 'late'),
        /transaction/,
      )
      assert.equal((await counts()).jobs, 0)
    },

    async 'an error has its SQLSTATE and cause, and does not show the input'() {
      const error = await errorOfEnqueue('refused')
      assert.equal(error.sqlstate, '23514')
      assert.equal(codeOf(error.cause), '23514')
      assert.doesNotMatch(inspect(error, { depth: 10 }), /top secret/)
    },

    async 'every kind of error of the server says whether to retry, and hides the row'() {
      const seen = []
      for (const [code] of SERVER_ERRORS) {
        const error = await errorOfEnqueue(`raise-${code}`)
        assert.doesNotMatch(inspect(error, { depth: 10 }), /top secret/)
        seen.push([error.sqlstate, error.retryable])
      }
      assert.deepEqual(seen, SERVER_ERRORS)
    },

    async 'a rejected enqueueMany is undone as a whole'() {
      const ended = transact(async (tx) => {
        const many = Array.from({ length: 3_000 }, (_, index) => String(index))
        const rejected = subject
          .inside(mill, tx)
          .enqueueMany(ship, many, (text) => ({ queue: text === '2999' ? 'refused' : 'default' }))
        await assert.rejects(rejected, { sqlstate: '23514' })
        await order(tx)
      })
      await (subject.remembersErrors ? assert.rejects(ended, { code: '23514' }) : ended)
      assert.equal((await counts()).jobs, subject.remembersErrors ? 0 : 1)
    },

    async 'inputs and options arrive unchanged'() {
      const at = new Date('2100-01-01T00:00:00.123Z')
      const ids: string[] = []
      await produce(async (producer) => {
        const single = STRINGS.map((text) =>
          producer.enqueue(ship, text, { at, dedup: { key: text, due: 'new' } }),
        )
        const all = await Promise.all([...single, producer.enqueueMany(ship, STRINGS, { at })])
        ids.push(...all.flat().map(({ id }) => id))
      })
      const jobs = await Promise.all(ids.map((id) => mill.jobs.get(id)))
      assert.deepEqual(
        jobs.map((job) => job?.state === 'pending' && [job.input, job.dueAt]),
        [...STRINGS, ...STRINGS].map((text) => [text, at]),
      )
    },

    async 'every form of dedup key finds the job that waits'() {
      for (const [kind, expected] of KEYED) {
        await produce(async (producer) => {
          const first = await producer.enqueueMany(kind, STRINGS)
          const single = await Promise.all(STRINGS.map((text) => producer.enqueue(kind, text)))
          const again = [...single, ...(await producer.enqueueMany(kind, STRINGS))]
          assert.deepEqual(
            again.map(({ id }) => id),
            [...first, ...first].map(({ id }) => id),
          )
          assert.deepEqual(new Set(again.map(({ outcome }) => outcome)), new Set([expected]))
        })
      }
    },

    async 'cancels and schedules take effect only with the commit'() {
      const { id } = await mill.enqueue(ship, 'one', { dedup: '007' })
      let record: unknown
      async function change(producer: TransactionProducer): Promise<void> {
        const changed = await producer.jobs.cancel({ kind: ship, dedupKey: '007' })
        assert.deepEqual(changed, { matched: 1, applied: 1 })
        assert.equal(await producer.schedules.remove('daily'), false)
        record = await producer.schedule('daily', { every: '1d', kind: ship, input: 'one' })
      }
      await assert.rejects(produce((producer) => change(producer).then(() => Promise.reject(undo))))
      await produce(change)
      assert.equal((await mill.jobs.get(id))?.state, 'cancelled')
      assert.deepEqual(await mill.schedules.list(), [record])
      await produce(async (producer) => assert.ok(await producer.schedules.remove('daily')))
    },

    async 'messages, events, offsets and notifications are written too'() {
      await using listener = mill.listen('bell')
      await listener.ready()
      await produce(async (producer) => {
        await producer.send(hooks, 'plain')
        await producer.send(hooks, 'in order', { key: STRINGS[0] })
        await producer.publish(news, 'first', { key: STRINGS[0] })
        await producer.publishMany(
          news,
          STRINGS.map((data) => ({ data })),
        )
        await producer.notify('bell', STRINGS[0])
      })
      assert.equal((await counts()).jobs, 2)
      const { value: received } = await listener[Symbol.asyncIterator]().next()
      assert.equal(received.payload, STRINGS[0])
      const events = await mill.streams.read(news)
      assert.deepEqual(
        events.map(({ data }) => data),
        ['first', ...STRINGS],
      )
      await produce((producer) => producer.saveOffset(news, 'reader', 2))
      for await (const { offset } of mill.subscribe(news, { as: 'reader' }))
        return assert.equal(offset, 3)
    },
  }
}
