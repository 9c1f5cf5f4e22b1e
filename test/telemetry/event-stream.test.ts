import { expect, test } from 'vitest'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import type { WakeHint } from '../../src/database/notifier/hint.ts'
import { createEventStream } from '../../src/jobs/events/event-stream.ts'
import { decodeEvents, encodeEvent } from '../../src/jobs/events/event-text.ts'
import { defineJob, InvalidOptionError, open } from '../../src/index.ts'
import type { JobNews, Mill } from '../../src/index.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit')

test('with events: true other processes receive the events of jobs, in order', async () => {
  await using t = await setup({ events: true })
  await using other = await setup({ schema: t.schema })
  using listener = listen(other.mill)
  await until(() => listener.news.length > 0)
  expect(listener.news).toEqual([{ event: 'resync' }])

  const { id } = await t.mill.enqueue(visit)
  const [handle] = await t.mill.claim({ kinds: [visit] })
  await handle?.complete()

  await until(() => listener.news.length === 4)
  const job = { id, kind: 'visit', queue: 'default', asked: null, inTransaction: false }
  expect(listener.news.slice(1)).toMatchObject([
    { ...job, event: 'created', run: 0, worker: null, at: expect.any(Date) },
    { ...job, event: 'started', run: 1, worker: expect.any(String) },
    { ...job, event: 'completed', run: 1 },
  ])
})

test('many events are sent in few notifications, whatever the names in them', async () => {
  await using t = await setup({ events: true })
  using listener = listen(t.mill)
  await until(() => listener.news.length > 0)
  const notified = await notificationsOf(t)
  const queue = 'ü'.repeat(100)
  const inputs = Array.from({ length: 500 }, () => undefined)
  await t.mill.enqueueMany(visit, inputs, { queue, delay: '1h' })
  await until(() => listener.news.length === 501)
  expect(listener.news.at(-1)).toMatchObject({ event: 'created', queue })
  const sent = await until(() => notified.length > 0 && notified)
  expect(sent.length).toBeLessThan(40)
  expect(Math.max(...sent.map((each) => Buffer.byteLength(each)))).toBeGreaterThan(7_000)
})

test('a client without events: true sends no events to other processes', async () => {
  await using t = await setup()
  const notified = await notificationsOf(t)
  await t.mill.enqueue(visit)
  await t.mill.close()
  await t.sql.query('select pg_notify($1, $2)', [createNamespace(t.schema).channel, 'end'])
  await until(() => notified.includes('end'))
  expect(notified).toEqual([expect.stringMatching(/^due /), 'end'])
})

test('an aborted signal, the end of the loop and closing the client each end the iteration', async () => {
  await using t = await setup()
  const stop = new AbortController()
  const bySignal = listen(t.mill, stop.signal)
  const byClose = listen(t.mill)
  stop.abort()
  await bySignal.ended
  for await (const each of t.mill.jobs.events()) {
    expect(each).toEqual({ event: 'resync' })
    break
  }
  await t.mill.close()
  await byClose.ended
})

test('an event that arrives before the listener is ready does not come before the first resync', async () => {
  const handlers: ((hint: WakeHint) => void)[] = []
  const notifier = {
    isListening: false,
    subscribe(handler: (hint: WakeHint) => void) {
      handlers.push(handler)
      return () => undefined
    },
  }
  const closing = new AbortController()
  const context = { clock: createManualClock(0), notifier: () => notifier, closing: closing.signal }
  const news = createEventStream({}, context)
  const first = news.next()
  const emit = (hint: WakeHint): void => handlers.forEach((each) => each(hint))
  const job = { id: 'i', kind: 'k', queue: 'q', run: 1, worker: 'w' }
  emit({ type: 'events', text: `[${encodeEvent('started', job, 1)}]` })
  emit({ type: 'resync' })
  emit({ type: 'events', text: `[${encodeEvent('completed', job, 2)}]` })
  expect(await first).toEqual({ done: false, value: { event: 'resync' } })
  expect(await news.next()).toMatchObject({ value: { event: 'completed' } })
  closing.abort()
})

test("with wake: 'poll' events can neither be received nor sent, and both are errors", async () => {
  await using t = await setup({ wake: 'poll' })
  expect(() => t.mill.jobs.events()).toThrow(InvalidOptionError)
  const both = { events: true, wake: 'poll' } as const
  await expect(open(await databaseOfFile(), both)).rejects.toThrow('Remove one of the two options')
  const wrong: object = { events: 'yes' }
  await expect(open(await databaseOfFile(), wrong)).rejects.toThrow('expected true or false')
})

test('an event is decoded unchanged, and anything invalid is left out', () => {
  const job = { id: 'i', kind: 'k "', queue: 'ü\n', run: 3, worker: 'w', asked: 'a' }
  const text = encodeEvent('merged', { ...job, inTransaction: true }, 5)
  const event = { ...job, event: 'merged', inTransaction: true, at: new Date(5) }
  expect(decodeEvents(`[${text}]`)).toEqual([event])
  expect(decodeEvents(`[${text},{"e":"born","i":"i","k":"k","q":"q"},7,null,{}]`)).toEqual([event])
  for (const other of ['', '{', '7', 'null', '{}']) expect(decodeEvents(other)).toEqual([])
})

/** What is sent on the namespace's channel, from now on. */
async function notificationsOf(t: Setup): Promise<readonly string[]> {
  const notified: string[] = []
  const sql = await t.session()
  sql.on('notification', ({ payload = '' }) => notified.push(payload))
  await sql.query(`listen ${createNamespace(t.schema).channel}`)
  return notified
}

interface Listener extends Disposable {
  readonly news: readonly JobNews[]
  readonly ended: Promise<void>
}

function listen(mill: Mill, signal?: AbortSignal): Listener {
  const news: JobNews[] = []
  const stop = new AbortController()
  async function collect(): Promise<void> {
    const all = signal === undefined ? stop.signal : AbortSignal.any([signal, stop.signal])
    for await (const each of mill.jobs.events({ signal: all })) news.push(each)
  }
  return { news, ended: collect(), [Symbol.dispose]: () => stop.abort() }
}
