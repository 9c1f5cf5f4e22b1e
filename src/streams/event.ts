import type {
  PublishOptions,
  StreamDefinition,
  StreamSource,
} from '../core/contracts/event-producer.ts'
import { isId, createId } from '../core/id.ts'
import { decodeJson } from '../core/json.ts'
import { checkKey } from '../core/names.ts'
import { checkOptions } from '../core/options.ts'
import { encodeOrThrow, validate } from '../core/schema.ts'
import { withDefaults } from '../core/schema-defaults.ts'
import { byteLength, fits } from '../core/text.ts'
import { validatePassed } from '../core/validate-passed.ts'
import type { Warn } from '../core/warn.ts'
import { InvalidOptionError, PayloadTooLargeError } from '../errors.ts'
import type { EventRow } from './publish/publish-statements.ts'
import type { StoredEvent } from './inspect/read-statements.ts'
import { sourceOf } from './stream.ts'
import { InvalidEventError } from './stream-errors.ts'

/** An event of a stream, as returned by `subscribe`, `consume` and `mill.streams.read`. */
export interface StreamEvent<Data = unknown> {
  /**
   * Its position in the stream: 1, 2, 3 and so on, without gaps. It never changes, and no other
   * event ever gets it.
   */
  readonly offset: number
  readonly id: string
  readonly key: string | null
  readonly data: Data
  /**
   * When it was published, by the clock of the publisher. A later offset may have an earlier time.
   */
  readonly publishedAt: Date
}

export interface EventContext {
  /** The current time in epoch milliseconds, for a new id. */
  readonly now: number
  /** In bytes of UTF-8. */
  readonly maxPayload: number
  readonly warn: Warn
}

/**
 * Checks a call of `publish` and creates its row, before anything is written. Returns a promise
 * only if the schema is asynchronous, so that events of the same tick stay in order and are batched
 * together. The data is stored as passed, with its defaults; readers parse it again.
 */
export function prepareEvent(
  stream: StreamDefinition,
  event: { readonly data: unknown } & PublishOptions,
  context: EventContext,
): EventRow | Promise<EventRow> {
  const source = sourceOf(stream)
  const { name, data: schema } = source
  const { key, id = createId(context.now) } = event
  if (!isId(id)) throw new InvalidOptionError('id', id, ULID_RULE)
  const data = encodeData(source, event.data, context)
  const row = {
    stream: name,
    id,
    ...(key === undefined ? {} : { key: checkKey('event key', key) }),
    data,
  }
  const checked = validatePassed(schema, name, { value: event.data, text: data })
  const filled = withDefaults(schema, data, checked)
  if (filled instanceof Promise) return filled.then((text) => withFilledData(row, text, context))
  return withFilledData(row, filled, context)
}

function withFilledData(row: EventRow, data: string, { maxPayload }: EventContext): EventRow {
  if (data === row.data) return row
  if (fits(data, maxPayload)) return { ...row, data }
  const what = `the data of an event of "${row.stream}" with its defaults`
  throw new PayloadTooLargeError(what, byteLength(data), maxPayload)
}

/** Checks the options of `publish`, and joins them with the data. */
export function eventOf(data: unknown, options: unknown): { data: unknown } & PublishOptions {
  return { ...checkOptions('publish()', options, ['key', 'id']), data }
}

/** Parses a stored event with the reader's schema. Throws, or rejects with, `InvalidEventError`. */
export function readEvent(
  stream: StreamDefinition,
  stored: StoredEvent,
): StreamEvent | Promise<StreamEvent> {
  const { name, data: schema } = sourceOf(stream)
  const { event_offset: offset, id, key, published_at: at } = stored
  const event = (data: unknown): StreamEvent => ({
    offset,
    id,
    key,
    data,
    publishedAt: new Date(at),
  })
  try {
    const parsed = validate(schema, name, decodeJson(stored.data))
    if (!(parsed instanceof Promise)) return event(parsed)
    return parsed.then(event, (error: unknown) => {
      throw new InvalidEventError(name, offset, error)
    })
  } catch (error) {
    throw new InvalidEventError(name, offset, error)
  }
}

const ULID_RULE =
  'an id is a ULID in canonical form, 26 characters in upper case. Leave it out to have one generated.'

function encodeData(
  { name, data: input }: StreamSource,
  data: unknown,
  { maxPayload: maxBytes, warn }: EventContext,
): string {
  const text = encodeOrThrow({ name, input }, data, { warn, part: 'an event', name })
  if (fits(text, maxBytes)) return text
  throw new PayloadTooLargeError(`the data of an event of "${name}"`, byteLength(text), maxBytes)
}
