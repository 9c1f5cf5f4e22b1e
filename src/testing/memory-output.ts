import { decodeBatch } from '../jobs/output/entries.ts'
import type { FollowData } from '../jobs/output/follow-events.ts'
import type { OutputBuffer } from '../worker/output/output-buffer.ts'
import type { OutputStore } from '../worker/output/output-store.ts'

/** The output of one run, without a database. */
export interface MemoryOutput extends OutputStore {
  /** What a reader would keep. */
  chunks(): readonly unknown[]
}

const NO_HISTORY = {
  parent: null,
  position: 0,
  total_bytes: 0,
  marks: null,
  steps: null,
  paused_runs: null,
  retried_after: null,
  merged_after: null,
  progress: null,
}

export function createMemoryOutput(): MemoryOutput {
  let kept: Omit<FollowData, 'cursor'>[] = []
  let totalBytes = 0

  async function flush(buffer: OutputBuffer): Promise<boolean> {
    for (const { id, content = '[]', bytes } of buffer.peek(Infinity)) {
      for (const event of decodeBatch(id, content)) {
        if (event.type === 'data') kept.push(event)
        if (event.type === 'reset')
          kept = kept.filter(
            ({ segment, index }) => segment !== event.segment || index < event.from,
          )
      }
      totalBytes += bytes
      buffer.confirm({ position: 0, total_bytes: totalBytes })
    }
    return true
  }

  return {
    load: async () => NO_HISTORY,
    schedule: () => undefined,
    flush,
    flushIn: (_transaction, buffer) => flush(buffer),
    chunks: () => kept.map(({ data }) => data),
  }
}
