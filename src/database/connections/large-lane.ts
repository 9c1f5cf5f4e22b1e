import { DatabaseError } from '../../errors.ts'
import type { Executor, Lane } from './executor.ts'

/**
 * Writes large records on a connection of their own. A record of several megabytes takes the server
 * seconds, and everything else on that connection would wait. The connection opens with the first
 * large record. If the server has none left, large records go with the others.
 */
export function createLargeLane(
  executor: Executor,
  purpose: 'enqueue' | 'settle' | 'carry' | 'read',
): WritingLane {
  const [shared, own] = [executor.lane(purpose), executor.lane(`${purpose} large`)]

  async function open(): Promise<Lane> {
    try {
      await own.ready()
      return own
    } catch (error) {
      if (!(error instanceof DatabaseError) || !error.unsent) throw error
      return shared
    }
  }

  return {
    async ready() {
      await (await open()).ready()
    },
    async run(statement, params) {
      return (await open()).run(statement, params)
    },
  }
}

export type WritingLane = Pick<Lane, 'ready' | 'run'>

/**
 * In characters. A batch of records of this size takes as long as one of thousands of small ones.
 */
export const LARGE_RECORD_LENGTH = 50_000
