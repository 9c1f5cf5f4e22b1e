import type { QueueRequest } from '../../../api-types/requests.ts'
import { mutate } from '../../store/mutate.ts'

/** A queue, or one of its groups. */
export type QueueTarget = Pick<QueueRequest, 'queue' | 'group' | 'groupOf'>

/** `queue sync` or `group acme`. Unicode isolates keep the direction of a group's name from affecting the sentence. */
export function targetText({ queue, group, groupOf }: QueueTarget): string {
  if (group !== undefined) return `group \u2068${group}\u2069`
  return groupOf === undefined ? `queue ${queue}` : 'group'
}

export async function resume(target: QueueTarget, keepHold = false): Promise<void> {
  const undo = { label: 'Pause it again', run: () => pause(target, '') }
  await mutate('queues/resume', { ...target, keepHold }, () => ({
    text: `The ${targetText(target)} was resumed.`,
    undo,
  }))
}

export async function pause(target: QueueTarget, why: string): Promise<void> {
  const undo = { label: 'Resume', run: () => resume(target, true) }
  const body = { ...target, ...(why === '' ? {} : { why }) }
  await mutate('queues/pause', body, () => ({
    text: `The ${targetText(target)} was paused. Running jobs continue.`,
    undo,
  }))
}

/** This would also end a pause, so it is offered only while there is none. */
export async function endHold(target: QueueTarget): Promise<void> {
  const text = `The hold of the ${targetText(target)} has ended.`
  await mutate('queues/resume', target, () => ({ text }))
}
