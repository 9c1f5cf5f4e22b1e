import type { VNode } from 'preact'
import type { WaitReason, WaitResponse } from '../../../api-types/overview.ts'
import { countText } from '../../format/numbers.ts'

/** What follows the number of jobs, and a longer explanation. */
const TEXTS: Readonly<Record<WaitReason, readonly [text: string, title?: string]>> = {
  'queue-paused': ['in the paused queue'],
  'group-paused': ['in paused groups'],
  'queue-held': ['on hold', 'A run threw RateLimited'],
  'group-held': ['in groups on hold', 'A run threw RateLimited'],
  'no-worker': ['without a worker', 'No live worker claims their kind from this queue'],
  limit: ['behind a limit'],
  turn: ['next in line', 'They start when a worker has a free slot'],
  retrying: ['retrying', 'They are due later, after a failed run'],
  refused: ['refused', 'They wait until someone continues them'],
  scheduled: ['scheduled', 'They were enqueued for a later time'],
  key: ['waiting for a key', 'They start after the earlier jobs or messages with their key'],
  paused: ['paused by a handler', 'Their run called run.pause, or threw RateLimited'],
  suspended: [
    'suspended',
    'Workflows that sleep, or wait for a signal, a child or the next attempt of a step',
  ],
  expired: ['expired', 'They will not run. A worker marks them as dead'],
}

/** Why the pending jobs of a queue wait. The numbers add up to its columns Due and Not due. */
export function QueueWaits({ of }: { of: readonly WaitResponse[] }): VNode {
  return (
    <ul class="wait-reasons">
      {of.map(({ reason, jobs }) => {
        const [text, title] = TEXTS[reason]
        return (
          <li key={reason} title={title}>
            {countText(jobs)} {text}
          </li>
        )
      })}
    </ul>
  )
}
