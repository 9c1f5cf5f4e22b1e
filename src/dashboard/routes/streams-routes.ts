import { cappedCount, MAX_WAITING_EVENTS } from '../../core/counts.ts'
import { defineStream, typed } from '../../index.ts'
import type { Finding, Json, Mill, StreamDefinition, StreamRecord } from '../../index.ts'
import type { EventsResponse, StreamResponse, StreamsResponse } from '../api-types/streams.ts'
import type { RouteContext, Routes } from '../route.ts'
import { cachedRoute, fixedRoute } from '../route.ts'

const MAX_EVENTS = 200

export const streamsRoutes: Routes = {
  'GET streams': fixedRoute(
    { key: 'streams' },
    async (_call, { mill, statsCache }): Promise<Omit<StreamsResponse, 'at' | 'refresh'>> => {
      const streams = await mill.streams.list()
      const findings = await statsCache.attention.get()
      return {
        streams: await Promise.all(streams.map((each) => toStreamResponse(each, findings, mill))),
      }
    },
  ),
  'GET streams/events': cachedRoute(['stream', 'after', 'limit'], async (call, context) => {
    const stream = streamByName(call.parameters.required('stream'))
    const after = call.parameters.integer('after', Number.MAX_SAFE_INTEGER)
    const limit = call.parameters.integer('limit', MAX_EVENTS) ?? 50
    const key = JSON.stringify(['events', stream.name, after, limit])
    return context.cache.get({ key }, () => readEvents(context, { stream, after, limit }))
  }),
}

interface EventsQuery {
  readonly stream: StreamDefinition
  readonly after: number | undefined
  readonly limit: number
}

async function readEvents(
  { mill, redaction }: RouteContext,
  { stream, after, limit }: EventsQuery,
): Promise<Omit<EventsResponse, 'at' | 'refresh'>> {
  // This route must not write, so events that no consumer has seen yet may be missing.
  const options = { after, limit, sequence: false, onTrimmed: 'skip' } as const
  const events = await mill.streams.read(stream, options)
  return {
    events: events.map(({ offset, publishedAt, data }) => ({
      offset,
      publishedAt: publishedAt.toISOString(),
      data: redaction.document(data, { kind: stream.name, part: 'input' }),
    })),
  }
}

async function toStreamResponse(
  record: StreamRecord,
  findings: readonly Finding[],
  mill: Mill,
): Promise<StreamResponse> {
  const { stream, head, events, waiting } = record
  const consumers = await mill.streams.consumers(streamByName(stream))
  const ruleOf = (name: string): string | null =>
    findings.find(({ subject, consumer }) => subject === stream && consumer === name)?.rule ?? null
  return {
    stream,
    head,
    events,
    waiting: cappedCount(waiting, MAX_WAITING_EVENTS),
    consumers: consumers.map((each) => ({ ...each, rule: ruleOf(each.as) })),
  }
}

/** A stream by its name. Its schema is known to the application only, so any data will do. */
function streamByName(name: string): StreamDefinition {
  return defineStream(name, { data: typed<Json>() })
}
