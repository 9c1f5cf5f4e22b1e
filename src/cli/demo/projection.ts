import type { Mill } from '../../index.ts'
import { ACTIVITIES } from './activities.ts'
import { withNames } from './schemas.ts'
import type { DemoSchemas } from './schemas.ts'
import { ADD_TO_TOTALS } from './tables.ts'

/**
 * Reads the stream and counts its events in a table of the application. Adding twice would make the
 * sums wrong. So each batch is committed together with the offset of the consumer: each event is
 * counted exactly once, even if the process is killed.
 */
export interface Projection extends AsyncDisposable {
  /** Rejects if the projection fails, and resolves when it is disposed. */
  readonly ended: Promise<void>
}

export const CONSUMER = 'totals'

export function startProjection({
  mill,
  schemas,
}: {
  readonly mill: Mill
  readonly schemas: DemoSchemas
}): Projection {
  const text = withNames(ADD_TO_TOTALS, schemas)
  const stop = new AbortController()
  const options = { as: CONSUMER, signal: stop.signal }
  const ended = mill.consume(ACTIVITIES, options, async (events, tx) => {
    for (const { data } of events) {
      await tx.query(text, [data.event, data.commits, data.comments])
    }
  })
  return {
    ended,
    async [Symbol.asyncDispose]() {
      stop.abort()
      // The caller gets errors from `ended`. Here it only matters that it has stopped.
      await ended.catch(() => undefined)
    },
  }
}
