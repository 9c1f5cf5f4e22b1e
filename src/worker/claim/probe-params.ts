import type { ProbeRow } from './due-rows.ts'

/** Probes of one queue that differ only in priority and lane. */
interface ProbeRange extends Pick<
  ProbeRow,
  'turn' | 'queue' | 'mark_due' | 'mark_id' | 'queue_most'
> {
  readonly places: ProbeRow['places']
  readonly levels: number[]
  readonly lanes: number[]
}

/**
 * Probes as the statements take them. A worker has one for each queue, priority and lane, and most are alike. So
 * the kinds of a lane are sent once, and neighboring probes are joined into ranges. A range without
 * `lanes` stands for all.
 */
export function probeParams(rows: readonly ProbeRow[]): {
  readonly probes: string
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
  return {
    probes: JSON.stringify(ranges),
    lanes: JSON.stringify([...lanes.values()]),
  }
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
