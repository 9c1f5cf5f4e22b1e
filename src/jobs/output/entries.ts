import type { FollowData, FollowReset, FollowTruncated } from './follow-events.ts'

/** The output of a job accepts chunks until they have this size. Discarded ones count too. */
export const MAX_OUTPUT_BYTES = 16_000_000

/** The content of a batch is a JSON array of these. */
export type OutputEntry =
  | readonly [
      type: 'data',
      segment: string,
      step: string | null,
      index: number,
      chunks: readonly unknown[],
    ]
  | readonly [type: 'reset', segment: string, from: number]
  | readonly [type: 'truncated']

/** An event without its cursor. */
export type OutputEvent =
  | Omit<FollowData, 'cursor'>
  | Omit<FollowReset, 'cursor'>
  | Omit<FollowTruncated, 'cursor'>

/** The events of a batch that this job has written. */
export function decodeBatch(jobId: string, content: string): readonly OutputEvent[] {
  // No bigints, because servers pass these events to `JSON.stringify`.
  const entries: readonly OutputEntry[] = JSON.parse(content)
  return entries.flatMap((entry): readonly OutputEvent[] => {
    if (entry[0] === 'truncated') return [{ type: 'truncated', maxBytes: MAX_OUTPUT_BYTES }]
    if (entry[0] === 'reset') return [{ type: 'reset', segment: entry[1], from: entry[2] }]
    const [type, segment, step, first, chunks] = entry
    return chunks.map((data, offset) => ({
      type,
      data,
      jobId,
      step,
      segment,
      index: first + offset,
    }))
  })
}
