import { hasGroup, queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { GroupRing } from './group-ring.ts'
import type { Groups } from './group-ring.ts'

/**
 * The order in which queues with due jobs take turns, and the groups within each. A queue has one turn, however many
 * groups it has. Its jobs without a group take turns like one group.
 *
 * A group that has just become due does not wait for a round of all busy ones: such groups go first in every second
 * claim.
 */
export interface QueueRotation {
  /** It goes to the end, unless it is there already. Also to be called when its probes change. `isNew`: it had no due jobs. */
  add(name: StoredQueue, isNew: boolean): void
  remove(name: StoredQueue): void
  /** After a claim. `served` have returned jobs, and `missed` had none to return. Both go to the end. */
  record(served: readonly StoredQueue[], missed: readonly StoredQueue[]): void
  /** The queues in the order of their turns. Null for one without groups. */
  readonly queues: ReadonlyMap<string, Groups | null>
}

export function createQueueRotation(
  probesOf: (name: StoredQueue) => readonly number[],
): QueueRotation {
  const queues = new Map<string, GroupRing | null>()

  function add(name: StoredQueue, isNew: boolean): void {
    const queue = queueOf(name)
    const known = queues.get(queue)
    if (!hasGroup(name) && (known === undefined || known === null)) {
      queues.set(queue, null)
      return
    }
    const ring = known ?? new GroupRing()
    if (known === null) ring.set(queue, probesOf(queue))
    queues.set(queue, ring)
    ring.set(name, probesOf(name))
    if (isNew) ring.unserved.add(name)
  }

  function moveToEnd(name: StoredQueue): GroupRing | null {
    const queue = queueOf(name)
    const ring = queues.get(queue)
    if (ring === undefined) return null
    queues.delete(queue)
    queues.set(queue, ring)
    ring?.moveToEnd(name)
    return ring
  }

  // A claim for groups has only one queue.
  function record(served: readonly StoredQueue[], missed: readonly StoredQueue[]): void {
    for (const name of missed) {
      const ring = moveToEnd(name)
      if (ring === null) continue
      ring.lastMissed = missed.length
      if (ring.unserved.delete(name)) ring.unserved.add(name)
    }
    for (const name of served) {
      const ring = moveToEnd(name)
      if (ring === null) continue
      if (name === served[0]) {
        ring.lastServed = served.length
        ring.lastMissed = missed.length
        ring.areUnservedFirst = !(ring.areUnservedFirst && ring.unserved.has(name))
      }
      ring.unserved.delete(name)
    }
  }

  return {
    add,
    remove(name) {
      const queue = queueOf(name)
      const ring = queues.get(queue)
      ring?.delete(name)
      if (ring === null ? name === queue : ring?.size === 0) queues.delete(queue)
    },
    record,
    queues,
  }
}
