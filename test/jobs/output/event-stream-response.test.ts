import { getEventListeners, once } from 'node:events'
import { createServer } from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import { pipeline } from 'node:stream/promises'
import { Readable } from 'node:stream'
import timers from 'node:timers'
import { setImmediate as tick } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { defineJob, eventStreamResponse, typed } from 'millrace'
import type { FollowEvent, FollowOptions, Mill } from 'millrace'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const echo = defineJob('echo', { input: typed<string[]>(), output: typed<string>() })

const request = (id = '', signal: AbortSignal | null = null): Request =>
  new Request('http://127.0.0.1/', { headers: { 'last-event-id': id }, signal })

/** Runs a job that emits these chunks, and returns the function that follows it. */
async function emitted(mill: Mill, chunks: string[]) {
  const { id } = await mill.enqueue(echo, chunks)
  await using worker = mill.worker().handle(echo, (input, run) => {
    for (const chunk of input) run.emit(chunk)
  })
  await worker.start()
  await mill.jobs.wait(id)
  return (options: FollowOptions) => mill.jobs.follow(echo, id, options)
}

async function messagesOf(response: Response): Promise<{ id: string; value: unknown }[]> {
  // Like @microsoft/fetch-event-source, this takes every blank line for the end of a message.
  const lines = (await response.text()).replaceAll(/^:\n/gm, '')
  const blocks = lines.split('\n\n').slice(0, -1)
  return blocks.map((block) => {
    const [, id = '', data = ''] = /^id: ([\w-]+)\ndata: ([^\r\n]+)$/.exec(block) ?? []
    const event: FollowEvent = JSON.parse(data)
    return { id, value: event.type === 'data' ? event.data : event.type }
  })
}

/** Yields `count` events, and is then silent until its signal aborts. */
function createSource(count: number) {
  const state = { read: 0, isOpen: false }
  async function* follow({ after, signal }: FollowOptions) {
    state.read = Number(after ?? 0)
    state.isOpen = true
    try {
      while (state.read < count) yield { type: 'data', cursor: `${(state.read += 1)}` }
      if (signal?.aborted === false) await once(signal, 'abort')
    } finally {
      state.isOpen = false
    }
  }
  return { state, follow }
}

test('chunks stay data, whatever they contain', async () => {
  await using t = await setup()
  const chunks = [
    '\n\nid: end\ndata: {"type":"end"}\n\n',
    '\rretry: 1\r\n',
    '',
    '\0\u2028',
    '\ud83d',
  ]
  const response = eventStreamResponse(request(), await emitted(t.mill, chunks))
  expect(response.headers.get('content-type')).toBe('text/event-stream')
  expect((await messagesOf(response)).map(({ value }) => value)).toEqual([...chunks, 'end'])
})

test(
  'Last-Event-ID resumes after its event, stops a browser after the end, and is checked',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const follow = await emitted(t.mill, ['a', 'b', 'c'])
    const respond = (id?: string): Response => eventStreamResponse(request(id), follow)
    const all = await messagesOf(respond())
    for (const index of [0, 1, 2]) {
      expect(await messagesOf(respond(all[index]?.id))).toEqual(all.slice(index + 1))
    }
    expect(respond(all[3]?.id).status).toBe(204)
    for (const id of ['<b>', '-1', 'x'.repeat(5_000)]) {
      expect(respond(id).status).toBe(400)
      expect(await respond(id).text()).not.toContain(id)
    }
    expect(eventStreamResponse({ headers: { 'last-event-id': '<b>' } }, follow).status).toBe(400)
  },
)

test('events are read only as fast as the client takes them', { tags: ['slow'] }, async () => {
  const { state, follow } = createSource(1_000)
  const reader = eventStreamResponse(request(), follow).body?.getReader()
  await tick()
  expect(state).toEqual({ read: 0, isOpen: false })
  for (let count = 0; count < 3; count += 1) await reader?.read()
  await tick()
  expect(state).toEqual({ read: 2, isOpen: true })
  await reader?.cancel()
  await until(() => !state.isOpen)
})

test(
  'a silent response sends comments, and stops reading when its socket closes',
  { tags: ['slow'] },
  async () => {
    const { state, follow } = createSource(0)
    const { signal } = new AbortController()
    const server = createServer((req, res) => {
      const { status, headers, body } = eventStreamResponse(req, follow, { keepAlive: 1, signal })
      res.writeHead(status, Object.fromEntries(headers))
      pipeline(body ? Readable.fromWeb(body) : [], res).catch(() => {})
    })
    onTestFinished(() => server.close().closeAllConnections())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const address = server.address()
    const response = await fetch(`http://127.0.0.1:${typeof address === 'object' && address?.port}`)
    let text = ''
    for await (const bytes of response.body ?? []) {
      text += Buffer.from(bytes).toString()
      if (text.length > 9) break
    }
    expect(text).toMatch(/^(?::\n){4,}$/)
    await until(() => !state.isOpen)
    expect(getEventListeners(signal, 'abort')).toEqual([])
  },
)

test('by default, a comment is sent before Bun closes a response that is silent for 10 seconds', async () => {
  // The response ignores fake timers.
  using timer = vi.spyOn(timers, 'setTimeout')
  syncBuiltinESMExports()
  onTestFinished(syncBuiltinESMExports)
  const closing = new AbortController()
  const text = eventStreamResponse(request('', closing.signal), createSource(0).follow).text()
  await tick()
  closing.abort()
  await text
  expect(timer.mock.calls[0]?.[1]).toBeLessThan(10_000)
})

test.each(['request', 'server'])(
  'the signal of the %s ends the response',
  { tags: ['slow'] },
  async (owner) => {
    const { state, follow } = createSource(1)
    const controller = new AbortController()
    const { signal } = controller
    const messages = messagesOf(
      owner === 'request'
        ? eventStreamResponse(request('', signal), follow)
        : eventStreamResponse(request(), follow, { signal }),
    )
    await until(() => state.read === 1)
    controller.abort()
    expect(await messages).toMatchObject([{ id: '1' }])
    await until(() => !state.isOpen)
  },
)

test(
  'during and after a shutdown a browser gets status 200 and no end, so it reconnects',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(echo, [])
    const follow = (options: FollowOptions) => t.mill.jobs.follow(echo, id, options)
    const messages = messagesOf(eventStreamResponse(request(), follow))
    const late = eventStreamResponse(request(), follow, { signal: AbortSignal.abort() })
    expect(late.headers.get('connection')).toBe('close')
    await tick()
    await t.mill.close()
    expect(await messages).toEqual([])
    for (const response of [late, eventStreamResponse(request(), follow)]) {
      expect([response.status, await messagesOf(response)]).toEqual([200, []])
    }
  },
)

test('any other error reaches the server as an error of the body', { tags: ['slow'] }, async () => {
  const response = eventStreamResponse(request(), async function* ({ after }) {
    yield { type: 'data', cursor: after ?? '1' }
    throw new Error('permission denied')
  })
  await expect(response.text()).rejects.toThrow('permission denied')
})

test(
  'a function must pass the cursor on, and a generator may do so late',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const follow = await emitted(t.mill, ['a'])
    const partial = eventStreamResponse(request(), ({ signal }) => follow({ signal }))
    await expect(partial.text()).rejects.toThrow('ignores options.after')
    const late = eventStreamResponse(request(), async function* (options) {
      yield* follow(options)
    })
    expect(await messagesOf(late)).toMatchObject([{ value: 'a' }, { value: 'end' }])
  },
)

test('invalid arguments are rejected with the fix', { tags: ['slow'] }, () => {
  const { follow } = createSource(0)
  const cases: [args: unknown[], message: string][] = [
    [[{}, follow], 'c.req.raw'],
    [[request(), follow({})], 'pass a function'],
    [[request(), () => follow({})], 'ignores options.after'],
    [[request(), async (options: FollowOptions) => follow(options)], 'cannot be async'],
    [[request(), () => Promise.reject(new Error('denied'))], 'cannot be async'],
    [[request(), follow, { keepalive: 1 }], 'Did you mean keepAlive?'],
    [[request(), follow, { keepAlive: 0 }], '"keepAlive" got 0'],
    [[request(), follow, { signal: true }], 'pass an AbortSignal'],
  ]
  for (const [args, message] of cases) {
    expect(() => Reflect.apply(eventStreamResponse, null, args)).toThrow(message)
  }
})
