import type {
  LocksAnswer,
  OutboxesAnswer,
  SchedulesAnswer,
  StreamsAnswer,
} from '../../api-types/operations.ts'
import type { OverviewAnswer } from '../../api-types/overview.ts'
import type { Looks } from '../store/looks.ts'
import type { Hidden } from '../store/place.ts'
import { fragmentOf } from '../format/fragment.ts'

export interface Suggestion {
  readonly what: string
  readonly name: string
  readonly fragment: string
  readonly hidden?: Hidden
}

const ID = /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/i
const MOST = 8

/** Suggestions for a search: a job id, a name that the page has loaded, or a text search in inputs. */
export function suggest(
  text: string,
  looks: Pick<Looks, 'state'>,
  seesPayloads: boolean,
): readonly Suggestion[] {
  const wanted = text.trim()
  if (wanted === '') return []
  if (ID.test(wanted)) {
    const id = wanted.toUpperCase()
    return [{ what: 'Job', name: id, fragment: fragmentOf('jobs', id) }]
  }
  const lower = wanted.toLowerCase()
  const found = known(looks)
    .filter(({ name }) => name.toLowerCase().includes(lower))
    .toSorted((one, other) => rank(one, lower) - rank(other, lower))
    .slice(0, MOST)
  if (!seesPayloads) return found
  const search = {
    what: 'Search inputs for',
    name: wanted,
    fragment: '#/jobs',
    hidden: { text: wanted },
  }
  return [...found, search]
}

/** Names that start with the text come first. */
function rank({ name }: Suggestion, wanted: string): number {
  return name.toLowerCase().startsWith(wanted) ? 0 : 1
}

function known(looks: Pick<Looks, 'state'>): readonly Suggestion[] {
  const kinds = looks.state<OverviewAnswer>('overview').data?.kinds ?? []
  const schedules = looks.state<SchedulesAnswer>('schedules').data?.schedules ?? []
  const streams = looks.state<StreamsAnswer>('streams').data?.streams ?? []
  const locks = looks.state<LocksAnswer>('locks').data?.locks ?? []
  const outboxes = looks.state<OutboxesAnswer>('outboxes').data?.outboxes ?? []
  const of = (names: readonly string[], make: (name: string) => Suggestion): Suggestion[] =>
    [...new Set(names)].map(make)
  return [
    ...of(
      kinds.map(({ kind }) => kind),
      (name) => ({
        what: 'Kind',
        name,
        fragment: fragmentOf('jobs', null, { kind: name }),
      }),
    ),
    ...of(
      kinds.map(({ queue }) => queue),
      (name) => ({
        what: 'Queue',
        name,
        fragment: fragmentOf('queues', name),
      }),
    ),
    ...of(
      schedules.map(({ name }) => name),
      (name) => ({
        what: 'Schedule',
        name,
        fragment: fragmentOf('schedules', name),
      }),
    ),
    ...of(
      streams.map(({ stream }) => stream),
      (name) => ({
        what: 'Stream',
        name,
        fragment: fragmentOf('streams', name),
      }),
    ),
    ...of(
      locks.map(({ name }) => name),
      (name) => ({
        what: 'Lock',
        name,
        fragment: '#/locks',
        hidden: { name },
      }),
    ),
    ...of(
      outboxes.map(({ outbox }) => outbox),
      (name) => ({
        what: 'Outbox',
        name,
        fragment: fragmentOf('outboxes', name),
      }),
    ),
  ]
}
