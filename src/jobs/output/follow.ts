import { pauseBriefly } from '../../core/async/closed.ts'
import { onAbort, untilAborted } from '../../core/async/signals.ts'
import { isId } from '../../core/id.ts'
import { checkBoolean, checkOptions } from '../../core/options.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { isOutageOrClientError } from '../../database/connections/with-retries.ts'
import { ClosedError, InvalidOptionError } from '../../errors.ts'
import { MAX_LOG_LINES, readLogOldest } from '../../journal/log-statements.ts'
import { definitionOf } from '../define/definition.ts'
import type { JobKind, StoredOutputOf } from '../define/kind.ts'
import { cursorOf } from '../inspect/list/listing.ts'
import { dateOf, documentOf } from '../inspect/records.ts'
import type { Progress } from '../job.ts'
import { decodeBatch } from './entries.ts'
import type {
  FollowEnd,
  FollowEvent,
  FollowLog,
  FollowOptions,
  JobFollower,
} from './follow-events.ts'
import type { OutputPage } from './follow-statements.ts'
import type { OutputPoller, Subscription } from './output-poller.ts'

export interface FollowContext {
  readonly poller: OutputPoller
  readonly runner: () => Runner
  /** Whether a job that a read has missed exists now. */
  readonly appearsLate: (id: string) => Promise<boolean>
  readonly closing: AbortSignal
}

type AnyEvent = FollowEvent | FollowLog

interface FollowRequest {
  readonly id: string
  readonly kind: string | undefined
  readonly hasLog: boolean
  readonly after: Readonly<Position>
  readonly signal: AbortSignal | undefined
}

/** What a cursor contains. */
interface Position {
  /** Tells the job from a later one with the same id. 0: not known yet. */
  createdAt: number
  /** The next event is in this batch, at this offset. */
  batch: number
  offset: number
  /** The last line of the log. */
  run: number
  line: number
}

const CURSOR = /^\d{1,15} [1-9]\d{0,8}(?: \d{1,9}){3}$/

export function createFollow(context: FollowContext): JobFollower['follow'] {
  function follow(id: string, options: FollowOptions & { log: true }): AsyncIterable<AnyEvent>
  function follow(id: string, options?: FollowOptions): AsyncIterable<FollowEvent>
  function follow<K extends JobKind>(
    kind: K,
    id: string,
    options?: FollowOptions,
  ): AsyncIterable<FollowEvent<StoredOutputOf<K>>>
  function follow(
    first: JobKind | string,
    second?: string | FollowOptions,
    third?: FollowOptions,
  ): AsyncIterable<AnyEvent> {
    const request =
      typeof first === 'object'
        ? readRequest(definitionOf(first).name, second, third)
        : readRequest(undefined, first, second)
    return { [Symbol.asyncIterator]: () => createIterator(request, context) }
  }
  return follow
}

function readRequest(kind: string | undefined, id: unknown, options: unknown = {}): FollowRequest {
  if (typeof id !== 'string')
    throw new InvalidOptionError('id', id, 'pass the id that enqueue() returned')
  if (kind === undefined && typeof options === 'string')
    throw new InvalidOptionError(
      'kind',
      id,
      'pass the kind that defineJob() returned, or the id alone',
    )
  const {
    after,
    signal,
    log = false,
  } = checkOptions('follow()', options, ['after', 'signal', 'log'])
  if (signal !== undefined && !isSignal(signal))
    throw new InvalidOptionError('signal', signal, 'pass an AbortSignal.')
  return {
    id,
    kind,
    signal,
    after: decodePosition(after),
    hasLog: checkBoolean('log', log, 'pass true or false'),
  }
}

function isSignal(value: unknown): value is AbortSignal {
  return typeof value === 'object' && value !== null && 'aborted' in value
}

function decodePosition(cursor: unknown): Position {
  const key = typeof cursor === 'string' ? Buffer.from(cursor, 'base64url').toString() : ''
  if (cursor !== undefined && cursor !== null && !CURSOR.test(key))
    throw new InvalidOptionError('after', cursor, 'pass the `cursor` of an event of jobs.follow()')
  const [createdAt = 0, batch = 1, offset = 0, run = 0, line = 0] = key.split(' ').map(Number)
  return { createdAt, batch, offset, run, line }
}

function encodePosition({ createdAt, batch, offset, run, line }: Position): string {
  return cursorOf(`${createdAt} ${batch} ${offset} ${run} ${line}`)
}

/** The `return` of a generator would wait for a pending `next`, which takes days if the job waits for a person. */
function createIterator(
  request: FollowRequest,
  context: FollowContext,
): AsyncIterator<AnyEvent, void> {
  const returned = new AbortController()
  const events = untilStopped(request, context, returned.signal)
  return {
    next: () => events.next(),
    return() {
      returned.abort()
      return events.return()
    },
  }
}

async function* untilStopped(
  request: FollowRequest,
  context: FollowContext,
  returned: AbortSignal,
): AsyncGenerator<AnyEvent, void> {
  const { id, hasLog, signal, after } = request
  const signals = [returned, context.closing, ...(signal === undefined ? [] : [signal])]
  const isStopped = (): boolean => signals.some(({ aborted }) => aborted)
  function throwIfClosed(): void {
    if (context.closing.aborted && !returned.aborted && signal?.aborted !== true)
      throw new ClosedError()
  }
  if (isStopped()) return pauseBriefly().then(throwIfClosed)
  if (!isId(id)) return yield endOf(after, null)
  const subscription = context.poller.subscribe(id, hasLog)
  const stopListening = onAbort(signals, subscription.close)
  const appearsLate = async (): Promise<boolean> =>
    (await untilAborted(context.appearsLate(id), signals)) === true
  try {
    for await (const event of readEvents(request, subscription, { ...context, appearsLate })) {
      if (isStopped()) break
      if (event.type === 'end') subscription.close()
      yield event
      if (event.type === 'end') return
    }
  } finally {
    stopListening()
    subscription.close()
  }
  throwIfClosed()
}

async function* readEvents(
  request: FollowRequest,
  subscription: Subscription,
  { runner, appearsLate }: FollowContext,
): AsyncGenerator<AnyEvent, void> {
  const position = { ...request.after }
  let progress: string | null = null
  for (;;) {
    const page = await subscription.read(position.batch)
    if (page === undefined) return
    position.createdAt ||= page.created_at ?? 0
    if (position.createdAt === 0 && (await appearsLate(request.id))) continue
    if (page.created_at !== position.createdAt || page.kind !== (request.kind ?? page.kind))
      return yield endOf(position, progress)
    yield* batchEvents(page, position)
    if (page.has_more) continue
    const hasLines =
      page.last_line !== null && page.last_line !== `${position.run} ${position.line}`
    if (hasLines && !(yield* logEvents(request.id, position, runner()))) continue
    if (page.progress !== null && page.progress !== progress) {
      progress = page.progress
      yield {
        type: 'progress',
        cursor: encodePosition(position),
        progress: decodeProgress(progress),
      }
    }
    if (page.state !== null) return yield endOf(position, progress, page)
  }
}

function* batchEvents({ batches }: OutputPage, position: Position): Generator<FollowEvent, void> {
  for (const [source, content] of documentOf<readonly (readonly [string, string])[]>(
    batches ?? '[]',
  )) {
    for (const event of decodeBatch(source, content).slice(position.offset)) {
      position.offset += 1
      yield { ...event, cursor: encodePosition(position) }
    }
    position.batch += 1
    position.offset = 0
  }
}

/** Returns false during an outage. The next poll then tries again. */
async function* logEvents(
  id: string,
  position: Position,
  runner: Runner,
): AsyncGenerator<FollowLog, boolean> {
  try {
    const params = { id, run: position.run, line: position.line, max_rows: MAX_LOG_LINES }
    const rows = await runner.run(readLogOldest, params)
    for (const { at, run, line, message } of rows) {
      Object.assign(position, { run, line })
      yield { type: 'log', cursor: encodePosition(position), at: dateOf(at), run, text: message }
    }
    return rows.length < MAX_LOG_LINES
  } catch (error) {
    if (isOutageOrClientError(error)) return false
    throw error
  }
}

function endOf(position: Position, progress: string | null, page?: OutputPage): FollowEnd {
  return {
    type: 'end',
    cursor: encodePosition(position),
    state: page?.state ?? 'removed',
    reason: page?.reason ?? null,
    progress: progress === null ? null : decodeProgress(progress),
    isTruncated: page?.is_truncated === true,
  }
}

export function decodeProgress(text: string): Progress {
  const { done, total, message } = documentOf<Progress>(text)
  return { done, total, ...(typeof message === 'string' && { message }) }
}
