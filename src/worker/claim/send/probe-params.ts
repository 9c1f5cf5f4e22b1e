import type { ProbeRow } from './due-rows.ts'
import type { PeekParams } from '../discovery/peek-statements.ts'

/** Probes of one queue that differ only in priority and lane. */
interface ProbeRange extends Pick<
  ProbeRow,
  'turn' | 'queue' | 'mark_due' | 'mark_id' | 'queue_most'
> {
  readonly places: ProbeRow['places']
  readonly levels: number[]
  readonly lanes: number[]
}

type SentRange = Omit<ProbeRange, 'lanes'> & { readonly lanes: number[] | undefined }

/**
 * Probes as the statements take them. A worker has one for each queue, priority and lane, and most are alike. So
 * the kinds of a lane are sent once, and neighboring probes are joined into ranges. A range without
 * `lanes` stands for all.
 */
export function probeParams(rows: readonly ProbeRow[]): PeekParams {
  const { ranges, lanes } = rangesOf(rows)
  return { probes: JSON.stringify(ranges), lanes }
}

/**
 * The same for statements that claim nothing. They probe every queue, and need neither an order nor a queue's limit,
 * so ranges are also joined if they are not neighbors.
 */
export function peekParams(rows: readonly ProbeRow[]): PeekParams {
  const { ranges, lanes } = rangesOf(rows)
  const joined = new Map<
    string,
    Pick<SentRange, 'queue' | 'levels' | 'lanes' | 'mark_due' | 'mark_id'>
  >()
  for (const { turn, queue, levels, lanes: ofRange, mark_due, mark_id } of ranges) {
    const key = `${turn} ${String(ofRange)} ${mark_due} ${mark_id}`
    const alike = joined.get(key)
    if (alike === undefined) joined.set(key, { queue, levels, lanes: ofRange, mark_due, mark_id })
    else alike.levels.push(...levels)
  }
  return { probes: JSON.stringify([...joined.values()]), lanes }
}

function rangesOf(rows: readonly ProbeRow[]): {
  readonly ranges: readonly SentRange[]
  readonly lanes: string
} {
  const lanes = new Map<number, Pick<ProbeRow, 'lane' | 'kinds'> & { max: number }>()
  const ofLevels: ProbeRange[] = []
  let ofLevel: ProbeRange[] = []
  for (const row of rows) {
    const { turn, queue, level, lane, kinds, mark_due, mark_id, lane_most, queue_most, places } =
      row
    if (!lanes.has(lane)) lanes.set(lane, { lane, kinds, max: lane_most })
    if (ofLevel[0]?.turn !== turn || ofLevel[0].levels[0] !== level) ofLevel = []
    const alike = ofLevel.find((range) => areAlike(range, row))
    if (alike === undefined) {
      const range = {
        turn,
        queue,
        levels: [level],
        lanes: [lane],
        mark_due,
        mark_id,
        queue_most,
        places,
      }
      ofLevel.push(range)
      ofLevels.push(range)
    } else alike.lanes.push(lane)
  }
  const ranges = joinLevels(ofLevels).map((range) =>
    lanes.size > 1 && range.lanes.length === lanes.size ? { ...range, lanes: undefined } : range,
  )
  return { ranges, lanes: JSON.stringify([...lanes.values()]) }
}

/** Joins only neighbors, so that the order stays. */
function joinLevels(ranges: readonly ProbeRange[]): readonly ProbeRange[] {
  const joined: ProbeRange[] = []
  for (const range of ranges) {
    const last = joined.at(-1)
    if (last !== undefined && areAlike(last, range) && String(last.lanes) === String(range.lanes))
      last.levels.push(...range.levels)
    else joined.push(range)
  }
  return joined
}

function areAlike(range: ProbeRange, other: ProbeRange | ProbeRow): boolean {
  return (
    range.turn === other.turn &&
    range.mark_due === other.mark_due &&
    range.mark_id === other.mark_id &&
    range.places === other.places
  )
}
