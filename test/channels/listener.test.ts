import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createListener } from '../../src/channels/listener.ts'
import type { ChannelListener } from '../../src/database/notifier/channel-listeners.ts'
import { createChannelListeners } from '../../src/database/notifier/channel-listeners.ts'
import type { Listening } from '../../src/database/database.ts'
import { EMPTY_QUEUE } from '../../src/database/notifier/notification-queue.ts'
import { NotListeningError } from '../../src/database/notifier/notifier.ts'
import { DatabaseError } from '../../src/index.ts'
import { until } from '../support/until.ts'

function setup() {
  const subscribed: ChannelListener[] = []
  const subject = createListener({
    subscribe(listener) {
      subscribed.push(listener)
      return () => subscribed.pop()
    },
    signal: undefined,
    onClosed: () => undefined,
  })
  const [listener] = subscribed
  if (listener === undefined) throw new Error('it did not subscribe')
  return { subject, listener, subscribed }
}

test('behind a pooler, where no notification arrives, a listener fails and says why', async () => {
  const { subject, listener, subscribed } = setup()
  const iteration = subject[Symbol.asyncIterator]().next()
  const ready = subject.ready()
  listener.onProblem(new NotListeningError())
  await expect(ready).rejects.toThrow(DatabaseError)
  await expect(iteration).rejects.toThrow('Connect directly to the server')
  expect(subscribed).toEqual([])
})

test('a listener waits for a database that cannot be reached', async () => {
  const { subject, listener } = setup()
  let isReady = false
  void subject.ready().then(() => (isReady = true))
  listener.onProblem(new Error('connection refused'))
  listener.onProblem(new Error('connection refused'))
  await Promise.resolve()
  expect(isReady).toBe(false)
  listener.onBegin()
  await until(() => isReady)
  const iterator = subject[Symbol.asyncIterator]()
  listener.onPayload('first')
  expect(await iterator.next()).toEqual({
    done: false,
    value: { type: 'message', payload: 'first' },
  })
})

test('several interruptions in a row lead to one resync', async () => {
  const { subject, listener } = setup()
  listener.onBegin()
  for (let round = 0; round < 3; round += 1) {
    listener.onProblem(new Error('lost'))
    listener.onBegin()
  }
  listener.onPayload('then')
  const iterator = subject[Symbol.asyncIterator]()
  expect((await iterator.next()).value).toEqual({ type: 'resync' })
  expect((await iterator.next()).value).toEqual({ type: 'message', payload: 'then' })
})

test('of unread messages the newest are kept, after a resync', async () => {
  const { subject, listener } = setup()
  listener.onBegin()
  for (let n = 1; n <= 100_000; n += 1) listener.onPayload(String(n))
  await subject.close()
  const unread: unknown[] = []
  for await (const message of subject) unread.push(message)
  expect(unread).toHaveLength(1_000)
  expect(unread[0]).toEqual({ type: 'resync' })
  expect(unread[1]).toEqual({ type: 'message', payload: '99002' })
  expect(unread.at(-1)).toEqual({ type: 'message', payload: '100000' })
})

test('if LISTEN fails for one channel the connection is dropped, and all channels listen again on the next', async () => {
  const all = createChannelListeners()
  const events: string[] = []
  const listener = (name: string): ChannelListener => ({
    onBegin: () => events.push(`${name} begins`),
    onPayload: (payload) => events.push(`${name} gets ${payload}`),
    onProblem: () => events.push(`${name} has a problem`),
  })
  const failures: unknown[] = []
  all.add('a', listener('one'))
  all.begin(connection({ isRefusing: true }), (error) => failures.push(error))
  await until(() => failures.length === 1)
  all.end(failures[0])
  all.begin(connection({ isRefusing: false }), (error) => failures.push(error))
  await until(() => events.includes('one begins'))
  const remove = all.add('a', listener('two'))
  remove()
  remove()
  expect(events).toEqual(['one has a problem', 'one begins', 'two begins'])
  expect(failures).toHaveLength(1)
})

test('a channel that is closed and listened on again is ready only after the second LISTEN', async () => {
  const responses: (() => void)[] = []
  const all = createChannelListeners()
  all.begin(
    {
      ...connection({ isRefusing: false }),
      add: () => new Promise((resolve) => void responses.push(resolve)),
    },
    () => undefined,
  )
  const events: string[] = []
  const listener = (name: string): ChannelListener => ({
    onBegin: () => events.push(name),
    onPayload: () => undefined,
    onProblem: () => undefined,
  })
  all.add('a', listener('one'))()
  all.add('a', listener('two'))
  const [first, second] = responses
  first?.()
  await setImmediate()
  // UNLISTEN is still to come, and LISTEN behind it.
  expect(events).toEqual([])
  all.add('a', listener('three'))
  expect(events).toEqual([])
  second?.()
  await until(() => events.length > 0)
  expect(events).toEqual(['two', 'three'])
})

function connection({ isRefusing }: { readonly isRefusing: boolean }): Listening {
  return {
    add: () => (isRefusing ? Promise.reject(new Error('no')) : Promise.resolve()),
    remove: nothing,
    ping: () => Promise.resolve(EMPTY_QUEUE),
    close: nothing,
    [Symbol.asyncDispose]: nothing,
  }
}

function nothing(): Promise<void> {
  return Promise.resolve()
}
