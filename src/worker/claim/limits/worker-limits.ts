import { secureRandom } from '../../../core/id.ts'
import type { WakeHint } from '../../../database/notifier/hint.ts'
import { createKindPublisher } from '../../presence/kind-publisher.ts'
import type { KindPublisher } from '../../presence/kind-publisher.ts'
import { createHolds } from './holds.ts'
import type { Hold } from '../../settle/control-errors.ts'
import type { Holds } from './holds.ts'
import { createLimitWaits } from './limit-waits.ts'
import { createLimitedQueues } from './limited-queues.ts'
import type { LimitedQueues } from './limited-queues.ts'
import { createRevocations } from './revocations.ts'
import type { PutBack } from './revocations.ts'
import { createSlotSharing } from './slot-sharing.ts'
import type { SlotSharing } from './slot-sharing.ts'
import type { WorkerEnv } from '../../part.ts'

/** The parts of a worker that deal with limits for all workers (ADR 35). */
export interface WorkerLimits {
  readonly queues: LimitedQueues
  readonly publisher: KindPublisher
  /** Created by the first hold. */
  holds?: Holds
  /** Created as soon as a queue is limited. */
  sharing?: SlotSharing
  readonly addHold: (hold: Hold) => Promise<void>
  onHint(hint: WakeHint): void
  onSettingsChanged(): void
  /** From now on every slot is offered to other workers. */
  windDown(): void
}

export function createWorkerLimits(
  env: WorkerEnv,
  wake: () => void,
  putBack: PutBack,
): WorkerLimits {
  const { worker, executor, clock, setup, kinds, queueSettings: settings, warn } = env
  // On the connection of the claims, so that the next claim sees what was written.
  const lane = executor.lane('claim')
  const isOneOff = env.isOneOff === true || env.isStepped === true
  const publisher = createKindPublisher({ worker, executor, isOneOff, warn })
  publisher.add(kinds)
  const revocations = createRevocations(putBack)
  const queues = createLimitedQueues({
    revocations,
    mayDefer: !isOneOff,
    publish: publisher.report,
    kinds,
    served: { has: (queue) => setup.served.has(queue) },
    settings,
    waits: createLimitWaits({ clock, random: secureRandom, onElapsed: wake }),
    lane,
  })
  let versions = settings.limited
  let isStopping = false
  const limits: WorkerLimits = {
    publisher,
    queues,
    addHold(hold) {
      limits.holds ??= createHolds({ lane, settings, onStored: wake, warn })
      return limits.holds.add(hold)
    },
    onHint(hint) {
      if (hint.type === 'slot') limits.sharing?.onOffer(hint.queue)
      else if (hint.type === 'hold') revocations.revoke(hint.queue)
      // The notification of a hold may have been missed.
      else if (hint.type === 'resync')
        for (const queue of versions.keys()) revocations.revoke(queue)
    },
    onSettingsChanged() {
      for (const [queue, version] of versions)
        if (settings.limited.get(queue) !== version) revocations.revoke(queue)
      versions = settings.limited
      if (settings.limited.size === 0) return
      limits.sharing ??= createSlotSharing({
        ...env,
        limits: queues,
        serves: (queue) => !isStopping && !setup.isPaused && setup.served.has(queue),
        lane,
        wake,
        onFailure: warn('a free slot could not be offered to other workers'),
      })
    },
    windDown: () => void (isStopping = true),
  }
  limits.onSettingsChanged()
  return limits
}
