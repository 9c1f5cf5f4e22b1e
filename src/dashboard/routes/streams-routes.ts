import { defineStream, typed } from '../../index.ts'
import type { Json, Mill, StreamDefinition, StreamRecord } from '../../index.ts'
import type { EventsAnswer, StreamAnswer, StreamsAnswer } from '../api-types/operations.ts'
import type { Board, Call, Routes } from '../route.ts'

const MOST_EVENTS = 200
/** `mill.streams.list` stops counting at this number. */
const MOST_WAITING = 10_000

export const streamsRoutes: Routes = {
  'GET streams': {
    does: 'look',
    async answer({ parameters }, { looks, mill }) {
      parameters.only()
      return looks.look(
        { key: 'streams' },
        async (): Promise<Omit<StreamsAnswer, 'at' | 'refresh'>> => {
          const streams = await mill.streams.list()
          return { streams: await Promise.all(streams.map((each) => streamAnswer(each, mill))) }
        },
      )
    },
  },
  'GET streams/events': {
    does: 'look',
    async answer(call, board) {
      call.parameters.only('stream', 'after', 'limit')
      const stream = named(call.parameters.required('stream'))
      const after = call.parameters.count('after', Number.MAX_SAFE_INTEGER)
      const limit = call.parameters.count('limit', MOST_EVENTS) ?? 50
      const key = JSON.stringify(['events', stream.name, after, limit, call.seesPayloads])
      return board.looks.look({ key }, () => readEvents(call, board, { stream, after, limit }))
    },
  },
}

interface EventsWanted {
  readonly stream: StreamDefinition
  readonly after: number | undefined
  readonly limit: number
}

async function readEvents(
  { seesPayloads }: Call,
  { mill, redaction }: Board,
  { stream, after, limit }: EventsWanted,
): Promise<Omit<EventsAnswer, 'at' | 'refresh'>> {
  // This route must not write, so events that no consumer has seen yet may be missing.
  const options = { after, limit, sequence: false, onTrimmed: 'skip' } as const
  const events = await mill.streams.read(stream, options)
  return {
    events: events.map(({ offset, publishedAt, data }) => ({
      offset,
      publishedAt: publishedAt.toISOString(),
      data: seesPayloads ? redaction.document(data, { kind: stream.name, part: 'input' }) : null,
    })),
  }
}

async function streamAnswer(record: StreamRecord, mill: Mill): Promise<StreamAnswer> {
  const { stream, head, events, waiting } = record
  return {
    stream,
    head,
    events,
    waiting: { value: waiting, exact: waiting < MOST_WAITING },
    consumers: await mill.streams.consumers(named(stream)),
  }
}

/** A stream by its name. Its schema is known to the application only, so any data will do. */
function named(name: string): StreamDefinition {
  return defineStream(name, { data: typed<Json>() })
}
