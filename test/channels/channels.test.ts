import { expect, test } from 'vitest'
import {
  ClosedError,
  defineJob,
  InvalidNameError,
  InvalidOptionError,
  open,
  PayloadTooLargeError,
  typed,
} from '../../src/index.ts'
import type { ChannelMessage, Listener } from '../../src/index.ts'
import { channelName } from '../../src/channels/channel-name.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import { startMigratedPglite } from '../support/pglite.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

const messageOf = (payload: string): ChannelMessage => ({ type: 'message', payload })
const RESYNC: ChannelMessage = { type: 'resync' }

/** The next `count` messages. */
async function next(listener: Listener, count: number): Promise<readonly ChannelMessage[]> {
  const received: ChannelMessage[] = []
  for await (const message of listener) {
    received.push(message)
    if (received.length === count) break
  }
  return received
}

test('a client receives the messages of another client in order and unchanged', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const listener = other.mill.listen('prices and more ü')
  await listener.ready()
  const payloads = [
    'one',
    '',
    '{"a":"ü👋"}',
    "it's $1 \\u0000",
    'x'.repeat(7_999),
    'ü'.repeat(3_999),
  ]
  for (const payload of payloads) await t.mill.notify('prices and more ü', payload)
  await t.mill.notify('prices and more ü')
  expect(await next(listener, 7)).toEqual([...payloads, ''].map(messageOf))
})

test('equal messages are all delivered', async () => {
  await using t = await setup()
  const listener = t.mill.listen('a')
  await listener.ready()
  await Promise.all([1, 2, 3].map(() => t.mill.notify('a', 'same')))
  expect(await next(listener, 3)).toEqual([messageOf('same'), messageOf('same'), messageOf('same')])
})

test('a message sent in a transaction is delivered at its commit, and never after a rollback', async () => {
  await using t = await setup()
  const listener = t.mill.listen('a')
  await listener.ready()
  await t.sql.query('begin')
  await t.mill.in(t.sql).notify('a', 'undone')
  await t.sql.query('rollback')
  await t.sql.query('begin')
  await t.mill.in(t.sql).notify('a', 'in it')
  await expect(t.mill.in(t.sql).notify('a', 'x'.repeat(8_000))).rejects.toThrow('8000 bytes')
  await t.mill.notify('a', 'beside it')
  await t.sql.query('commit')
  expect(await next(listener, 2)).toEqual([messageOf('beside it'), messageOf('in it')])
})

test('a message sent in the transaction of a run is delivered when that transaction commits', async () => {
  await using t = await setup()
  const say = defineJob('say', { input: typed<boolean>(), retry: { failures: 1 } })
  const listener = t.mill.listen('a')
  await listener.ready()
  const worker = t.mill.worker().handle(say, (fails, run) =>
    run.transaction(async (tx) => {
      await tx.notify('a', fails ? 'undone' : 'done')
      if (fails) throw new Error('no')
    }),
  )
  await worker.start()
  for (const fails of [true, false]) {
    const { id } = await t.mill.enqueue(say, fails)
    await t.mill.jobs.wait(id)
  }
  expect(await next(listener, 1)).toEqual([messageOf('done')])
})

test('the size of a payload is counted in bytes of UTF-8, and a larger one is rejected before anything is sent', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const tooLarge = t.mill.notify('a', 'ü'.repeat(4_000))
  await expect(tooLarge).rejects.toThrow(PayloadTooLargeError)
  await expect(tooLarge).rejects.toMatchObject({ bytes: 8_000, limit: 7_999 })
  await expect(t.mill.notify('a', 'a\0b')).rejects.toThrow('U+0000')
  await expect(t.mill.notify('a', '\ud83d')).rejects.toThrow(InvalidOptionError)
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- wrong on purpose
  const wrong = { a: 1 } as unknown as string
  await expect(t.mill.notify('a', wrong)).rejects.toThrow('expected a string')
  expect(statements.names).toEqual([])
})

test.each(['', ' ', 'a\0b', '\ud800', 'millrace.own', 'x'.repeat(201)])(
  '%j is rejected as the name of a channel',
  async (name) => {
    await using t = await setup()
    await expect(t.mill.notify(name)).rejects.toThrow(InvalidNameError)
    expect(() => t.mill.listen(name)).toThrow('cannot be a channel')
  },
)

test(
  'a message reaches only listeners of its own channel and namespace, and no worker',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using prefixed = await setup({ schema: t.schema, prefix: 'a_' })
    const names = ['a', 'A', 'a ', 'b']
    const received: string[] = []
    const listeners = [t, prefixed].flatMap(({ mill }, index) =>
      names.map((name) => {
        const listener = mill.listen(name)
        void (async () => {
          for await (const each of listener) {
            if (each.type === 'message') received.push(`${index} ${name}| ${each.payload}`)
          }
        })()
        return listener
      }),
    )
    await Promise.all(listeners.map((each) => each.ready()))
    await t.mill.notify('a', 'one')
    await t.mill.notify('a ', 'two')
    await prefixed.mill.notify('a', 'three')
    await prefixed.mill.notify('b', 'queues')
    await until(() => received.length >= 4)
    expect(received.toSorted()).toEqual(['0 a | two', '0 a| one', '1 a| three', '1 b| queues'])
  },
)

test('the PostgreSQL channel has a name of at most 63 bytes that is unique to the namespace', () => {
  const names = [
    channelName(createNamespace(), 'a'),
    channelName(createNamespace('millrace', 'a'), 'a'),
    channelName(createNamespace('other'), 'a'),
    channelName(createNamespace(), 'x'.repeat(200)),
    createNamespace().channel,
  ]
  expect(new Set(names).size).toBe(5)
  expect(names.every((name) => Buffer.byteLength(name) <= 63)).toBe(true)
})

test('all listeners of a client share one connection, and a closed listener gets no more messages', async () => {
  await using t = await setup({ database: await databaseOfFile() })
  const connections = async () =>
    (
      await t.sql.query(
        `select 1 from pg_stat_activity where application_name = 'millrace listen' and datname = current_database()`,
      )
    ).rows.length
  const before = await connections()
  const listeners = Array.from({ length: 20 }, (_, index) => t.mill.listen(`channel ${index % 4}`))
  await Promise.all(listeners.map((each) => each.ready()))
  expect(await connections()).toBe(before + 1)
  const [first, , , , second] = listeners
  await first?.close()
  await first?.close()
  await t.mill.notify('channel 0', 'after')
  if (first === undefined || second === undefined) throw new Error('there are twenty')
  expect(await next(second, 1)).toEqual([messageOf('after')])
  expect(await next(first, 1)).toEqual([])
  // The last of its channel was closed, and another comes.
  await Promise.all(listeners.map((each) => each.close()))
  const again = t.mill.listen('channel 0')
  await again.ready()
  await t.mill.notify('channel 0', 'again')
  expect(await next(again, 1)).toEqual([messageOf('again')])
})

test('after a lost connection a listener gets a resync, then the messages sent from there on', async () => {
  await using t = await setup()
  const listener = t.mill.listen('a')
  await listener.ready()
  await t.mill.notify('a', 'before')
  const iterator = listener[Symbol.asyncIterator]()
  expect((await iterator.next()).value).toEqual(messageOf('before'))
  await t.sql.query(
    `select pg_terminate_backend(pid) from pg_stat_activity
     where application_name = 'millrace listen' and datname = current_database()`,
  )
  expect((await iterator.next()).value).toEqual(RESYNC)
  await listener.ready()
  await t.mill.notify('a', 'after')
  expect((await iterator.next()).value).toEqual(messageOf('after'))
  await listener.close()
  expect((await iterator.next()).done).toBe(true)
})

test('a slow reader gets a resync and then the newest thousand messages', async () => {
  await using t = await setup()
  const listener = t.mill.listen('a')
  const secondListener = t.mill.listen('a')
  await Promise.all([listener.ready(), secondListener.ready()])
  const channel = channelName(createNamespace(t.schema), 'a')
  await t.sql.query(`select pg_notify($1, i::text) from generate_series(1, 1500) i`, [channel])
  let seen = 0
  for await (const each of secondListener) {
    seen += 1
    if (each.type === 'message' && each.payload === '1500') break
  }
  expect(seen).toBeGreaterThan(0)
  const received = await next(listener, 1_000)
  expect(received[0]).toEqual(RESYNC)
  expect(received[1]).toEqual(messageOf('502'))
  expect(received.at(-1)).toEqual(messageOf('1500'))
})

test('an aborted signal, the end of the loop and mill.close() each close a listener', async () => {
  const t = await setup()
  const stop = new AbortController()
  const byLoop = t.mill.listen('a')
  const bySignal = t.mill.listen('a', { signal: stop.signal })
  const byClient = t.mill.listen('a')
  await byClient.ready()
  await t.mill.notify('a', 'x')
  expect(await next(byLoop, 1)).toEqual([messageOf('x')])
  await expect(byLoop.ready()).rejects.toThrow(ClosedError)
  stop.abort(new Error('enough'))
  expect(await next(bySignal, 5)).toEqual([])
  const rest = next(byClient, 5)
  const late = t.mill
    .listen('b')
    .ready()
    .catch((error: unknown) => error)
  await t.close()
  expect(await rest).toEqual([messageOf('x')])
  expect(await late).toBeInstanceOf(ClosedError)
  expect(() => t.mill.listen('a')).toThrow(ClosedError)
  await expect(t.mill.notify('a')).rejects.toThrow(ClosedError)
})

test('an aborted signal and unknown options are rejected', async () => {
  await using t = await setup()
  expect(await next(t.mill.listen('a', { signal: AbortSignal.abort() }), 1)).toEqual([])
  const wrong: object = { signals: undefined }
  expect(() => t.mill.listen('a', wrong)).toThrow('Did you mean signal?')
})

test("with wake: 'poll' a client cannot listen, but can still notify", async () => {
  await using t = await setup({ wake: 'poll' })
  await using other = await setup({ schema: t.schema })
  expect(() => t.mill.listen('a')).toThrow("wake: 'listen'")
  const listener = other.mill.listen('a')
  await listener.ready()
  await t.mill.notify('a', 'received')
  expect(await next(listener, 1)).toEqual([messageOf('received')])
})

test('channels work on an embedded database', { tags: ['slow'] }, async () => {
  const database = await startMigratedPglite()
  const mill = await open(database, { migrate: 'auto', logger: false })
  const [one, two] = [mill.listen('a'), mill.listen('b')]
  await Promise.all([one.ready(), two.ready()])
  await mill.notify('a', 'one')
  await database.transaction((tx) => mill.in(tx).notify('b', 'two'))
  expect(await next(one, 1)).toEqual([messageOf('one')])
  expect(await next(two, 1)).toEqual([messageOf('two')])
  await mill.close()
  await database.close()
})
