import type { QueueChangeResponse } from '../../../api-types/queues.ts'
import type { QueueRequest } from '../../../api-types/requests.ts'
import { queueLimitsText } from '../../../limits-text.ts'
import { filledFields } from '../../components/fields.tsx'
import { mutate } from '../../store/mutate.ts'
import type { Notice } from '../../store/notice.ts'

/** A queue, or one of its groups. */
export type QueueTarget = Pick<QueueRequest, 'queue' | 'group' | 'groupOf'>

/** `queue sync` or `group acme`. Unicode isolates keep the direction of a group's name from affecting the sentence. */
export function targetText({ queue, group, groupOf }: QueueTarget): string {
  if (group !== undefined) return `group \u2068${group}\u2069`
  return groupOf === undefined ? `queue ${queue}` : 'group'
}

// Each action names the state that the operator saw, and each undo the state that its action has left.

/** A hold protects a partner, so it stays. */
export function resume(target: QueueTarget, pausedSince: string | null): Promise<void> {
  const body = { ...target, keepHold: true, seen: { pausedSince } }
  return change('resume', body, ({ before, after }) => ({
    text: `The ${targetText(target)} was resumed.${after.heldUntil === null ? '' : ' It stays on hold after a rate limit error.'}`,
    undo: { label: 'Pause it again', run: () => pause(target, before.pausedWhy ?? '') },
  }))
}

export function pause(target: QueueTarget, why: string): Promise<void> {
  const body = { ...target, ...filledFields({ why }), seen: { pausedSince: null } }
  return change('pause', body, ({ after }) => ({
    text: `The ${targetText(target)} was paused. Running jobs continue.`,
    undo: { label: 'Resume', run: () => resume(target, after.pausedSince) },
  }))
}

export function endHold(target: QueueTarget, heldUntil: string): Promise<void> {
  // The route would also end a pause.
  const body = { ...target, seen: { pausedSince: null, heldUntil } }
  return change('resume', body, () => ({
    text: `The hold of the ${targetText(target)} has ended.`,
  }))
}

interface LimitsChange {
  readonly limits: object
  readonly seen: NonNullable<QueueRequest['seen']>
  /** An empty reason removes the stored one. */
  readonly why?: string
}

export function setLimits(target: QueueTarget, request: LimitsChange): Promise<void> {
  return change('limit', { ...target, ...request }, ({ before, after }) => {
    const isSame = JSON.stringify(before.limits) === JSON.stringify(after.limits)
    const seen = { limits: after.limits, limitsWhy: after.limitsWhy }
    return {
      text: isSame
        ? `The reason for the limits of the ${targetText(target)} was changed.`
        : `The limits of the ${targetText(target)} were changed. Override: ${queueLimitsText(after.limits)}.`,
      undo: {
        label: 'Undo',
        run: () => setLimits(target, { limits: before.limits, seen, why: before.limitsWhy ?? '' }),
      },
    }
  })
}

export function setDefaults(
  queue: string,
  { defaults, seen, why = '' }: { defaults: unknown; seen: object; why?: string },
): Promise<void> {
  const body = { queue, defaults, ...filledFields({ why }), seen: { defaults: seen } }
  return change('defaults', body, ({ before, after }) => ({
    text: `The defaults for new jobs of ${queue} were changed.`,
    undo: {
      label: 'Undo',
      run: () => setDefaults(queue, { defaults: before.defaults, seen: after.defaults }),
    },
  }))
}

async function change(
  route: string,
  body: object,
  describe: (response: QueueChangeResponse) => Notice,
): Promise<void> {
  await mutate<QueueChangeResponse>(`queues/${route}`, body, (response) =>
    response.changed
      ? describe(response)
      : { text: 'Nothing changed: these values applied already.' },
  )
}
