import { setMaxListeners } from 'node:events'
import { onAbort } from '../../core/async/signals.ts'
import { checkOptions } from '../../core/options.ts'
import { afterRealTime, MAX_TIMER_MS } from '../../core/time/clock.ts'
import { checkDuration } from '../../core/time/duration.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { ClosedError, InvalidOptionError } from '../../errors.ts'
import type { FollowOptions } from './follow-events.ts'

/** Options for `eventStreamResponse`. */
export interface EventStreamOptions {
  /** Ends the response, so that the server can shut down. The browser reconnects and resumes. */
  signal?: AbortSignal | undefined
  /** How long the response may be silent before it sends a comment, to stay open. Default `'5s'`. */
  keepAlive?: DurationInput | undefined
}

/** A request of `node:http`, Express or Fastify. */
interface NodeRequest {
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
}

interface CursorEvent {
  readonly type: string
  readonly cursor: string
}

// An EventSource reconnects whenever a response ends, and sends the last id. This one tells the server to stop it.
const END_ID = 'end'
const FOLLOW_EXAMPLE = '(options) => mill.jobs.follow(kind, id, options)'
// Bun closes a connection that is silent for 10 seconds.
const KEEP_ALIVE_MS = 5_000
// After a blank line, @microsoft/fetch-event-source would report an empty message.
const COMMENT = ':\n'
const NO_CACHE = { 'cache-control': 'no-store, no-transform', 'x-content-type-options': 'nosniff' }
const HEADERS = { ...NO_CACHE, 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' }

/**
 * Sends the events of `mill.jobs.follow` to a browser as Server-Sent Events. Each message has one
 * event as JSON. An `EventSource` resumes after a lost connection, and stops after `end`. An invalid
 * `Last-Event-ID` gets status 400.
 *
 * **Check first that the user may read the job.**
 *
 * @example
 * ```ts
 * import { eventStreamResponse } from 'millrace'
 *
 * function GET(request: Request): Response {
 *   if (!isAdmin(request)) return new Response(null, { status: 404 })
 *   return eventStreamResponse(request, (options) => mill.jobs.follow(report, id, options))
 * }
 * ```
 */
export function eventStreamResponse(
  request: Request | NodeRequest,
  follow: (options: FollowOptions) => AsyncIterable<CursorEvent>,
  options: EventStreamOptions = {},
): Response {
  checkArguments(request, follow, options)
  const { signal, keepAlive = KEEP_ALIVE_MS } = options
  const keepAliveMs = checkDuration('keepAlive', keepAlive, { max: MAX_TIMER_MS })
  const after = lastEventId(request)
  if (after === END_ID) return new Response(null, { status: 204, headers: NO_CACHE })
  if (signal?.aborted) return reconnectResponse()
  // All responses of a server listen to its shutdown signal.
  if (signal !== undefined) setMaxListeners(0, signal)

  const reading = new AbortController()
  try {
    const events = startFollowing(follow, { after, signal: reading.signal })
    const body = createBody(events, { request, signal, reading, keepAliveMs })
    return new Response(body, { headers: HEADERS })
  } catch (error) {
    reading.abort()
    if (error instanceof ClosedError) return reconnectResponse()
    if (!(error instanceof InvalidOptionError && error.option === 'after')) throw error
    const text = 'Last-Event-ID is not the id of an event. Omit it to read from the start.\n'
    return new Response(text, { status: 400, headers: NO_CACHE })
  }
}

function checkArguments(
  request: Request | NodeRequest,
  follow: unknown,
  options: EventStreamOptions,
): void {
  if (typeof request?.headers !== 'object') {
    // Only the type is reported, because a framework's request holds cookies.
    const advice = 'pass a Request (in Hono, c.req.raw) or a request of node:http.'
    throw new InvalidOptionError('request', typeof request, advice)
  }
  if (typeof follow !== 'function') {
    const advice = `pass a function: ${FOLLOW_EXAMPLE}.`
    throw new InvalidOptionError('follow', follow, advice)
  }
  const { signal } = checkOptions('eventStreamResponse()', options, ['signal', 'keepAlive'])
  if (signal !== undefined && !(signal instanceof AbortSignal)) {
    throw new InvalidOptionError('signal', signal, 'pass an AbortSignal.')
  }
}

/** Rejects a function that ignores `after` even on the first connection, so that the mistake shows in development. */
function startFollowing(
  follow: (options: FollowOptions) => AsyncIterable<CursorEvent>,
  { after, signal }: FollowOptions,
): AsyncIterator<CursorEvent> {
  let isCursorRead = false
  const iterable = follow({
    signal,
    get after() {
      isCursorRead = true
      return after
    },
    set after(cursor) {
      after = cursor
    },
  })
  if (typeof iterable?.[Symbol.asyncIterator] !== 'function') {
    // A rejection of an async function would end the process.
    Promise.resolve(iterable).catch(() => {})
    const advice = `it must return the events, and cannot be async. Await other work first, then pass ${FOLLOW_EXAMPLE}.`
    throw new InvalidOptionError('follow', follow, advice)
  }

  function checkCursorRead(): void {
    if (isCursorRead) return
    const advice = `it ignores options.after, so every reconnect would repeat the output. Pass ${FOLLOW_EXAMPLE}.`
    throw new InvalidOptionError('follow', follow, advice)
  }

  // A generator may read its parameter as late as its first chunk.
  if (follow.length === 0) checkCursorRead()
  return (async function* () {
    for await (const event of iterable) {
      if (event.type === 'data') checkCursorRead()
      yield event
    }
  })()
}

// Frameworks replace the class `Request`, so `instanceof` is not reliable.
function isFetchRequest(request: Request | NodeRequest): request is Request {
  return typeof request.headers.get === 'function'
}

function lastEventId(request: Request | NodeRequest): string | undefined {
  const name = 'last-event-id'
  const id = isFetchRequest(request) ? request.headers.get(name) : request.headers[name]
  return id ? String(id) : undefined
}

/**
 * An EventSource gives up at any status but 200, even at 503. The connection is closed, because the
 * browser would reuse it, and so keep the old server alive.
 */
function reconnectResponse(): Response {
  return new Response(COMMENT, { headers: { ...HEADERS, connection: 'close' } })
}

interface BodyContext {
  /** Its signal no longer aborts once the request has been garbage-collected. */
  readonly request: Request | NodeRequest
  readonly signal: AbortSignal | undefined
  readonly reading: AbortController
  readonly keepAliveMs: number
}

/** Reads an event only when the server asks for one. A body that is never read holds no resources. */
function createBody(
  events: AsyncIterator<CursorEvent>,
  { request, signal, reading, keepAliveMs }: BodyContext,
): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder()
  let body: ReadableStreamDefaultController<Uint8Array>
  let unsubscribe: (() => void) | undefined
  let cancelTimer: (() => void) | undefined

  const send = (text: string): void => body.enqueue(encoder.encode(text))

  function release(): void {
    unsubscribe?.()
    cancelTimer?.()
    reading.abort()
    // The response has ended, so nobody could receive this error.
    events.return?.().catch(() => {})
  }

  function close(): void {
    release()
    body.close()
  }

  function begin(): void {
    // Servers send the headers with the first bytes.
    send(COMMENT)
    const signals = [signal ?? [], isFetchRequest(request) ? request.signal : []].flat()
    unsubscribe = onAbort(signals, close)
  }

  function keepAlive(): void {
    cancelTimer = afterRealTime(keepAliveMs, () => {
      if (body.desiredSize === 0) send(COMMENT)
      keepAlive()
    })
  }

  async function sendNext(): Promise<void> {
    keepAlive()
    const { done, value: event } = await events.next()
    cancelTimer?.()
    if (reading.signal.aborted) return
    if (done) return close()
    const isEnd = event.type === 'end'
    // JSON escapes line breaks, so a chunk cannot start a field or a message.
    send(`id: ${isEnd ? END_ID : event.cursor}\ndata: ${JSON.stringify(event)}\n\n`)
    if (isEnd) close()
  }

  function fail(error: unknown): void {
    if (reading.signal.aborted) return
    if (error instanceof ClosedError) return close()
    release()
    body.error(error)
  }

  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        body = controller
      },
      pull: () => (unsubscribe === undefined ? begin() : sendNext().catch(fail)),
      cancel: release,
    },
    { highWaterMark: 0 },
  )
}
