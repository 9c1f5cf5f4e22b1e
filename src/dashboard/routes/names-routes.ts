import type { NamesResponse } from '../api-types/overview.ts'
import { readRoute } from '../route.ts'
import type { Routes } from '../route.ts'
import { readKnownNames } from './known-names.ts'

const MAX_NAMES = 10

export const namesRoutes: Routes = {
  // Not GET: the text may be a key, and URLs end up in logs.
  'POST names': readRoute(['text'], async ({ parameters }, context): Promise<NamesResponse> => {
    const { mill, redaction } = context
    const text = parameters.string('text') ?? ''
    const lower = text.toLowerCase()
    const matching = (
      type: NamesResponse['names'][number]['type'],
      names: readonly string[],
    ): NamesResponse['names'] =>
      names
        .filter((name) => name.toLowerCase().includes(lower))
        // The shortest match is the closest.
        .toSorted((one, other) => one.length - other.length)
        .slice(0, MAX_NAMES)
        .map((name) => ({ type, name }))
    const [{ kinds, queues }, schedules, streams, locks, outboxes] = await Promise.all([
      readKnownNames(context),
      mill.schedules.search({ text, limit: 100 }).page(),
      mill.streams.list(),
      mill.locks.list(),
      mill.outboxes.list(),
    ])
    return {
      names: [
        ...matching('kind', kinds),
        ...matching('queue', queues),
        ...matching(
          'schedule',
          schedules.items.map(({ name }) => name),
        ),
        ...matching(
          'stream',
          streams.map(({ stream }) => stream),
        ),
        ...matching(
          'lock',
          locks.flatMap(({ name }) => redaction.name(name, 'lock', []) ?? []),
        ),
        ...matching(
          'outbox',
          outboxes.map(({ outbox }) => outbox),
        ),
      ],
    }
  }),
}
