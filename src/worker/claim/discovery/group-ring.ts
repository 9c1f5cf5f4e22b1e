import type { StoredQueue } from '../../../core/stored-queue.ts'

/** The groups of one queue that may have due jobs. */
export interface Groups {
  /** In the order of their turns. A name may come twice. It may omit those whose probes are not open. */
  inOrder(isOpen: (probes: readonly number[]) => boolean): Iterable<StoredQueue>
  readonly size: number
  /** How many returned jobs in the last claim that took any. */
  readonly lastServed: number
  /** How many had none to return in the last claim. */
  readonly lastMissed: number
}

/** The groups that may have due jobs in the same probes, in the order of their turns. */
interface Cohort {
  readonly key: string
  readonly probes: readonly number[]
  readonly names: Set<StoredQueue>
}

// While a kind is at its cap, all groups that have only its jobs are passed over. If they are more than this, the open
// cohorts take turns instead, so that planning a claim does not read them all.
const MAX_PASSED_OVER = 1_000

export class GroupRing implements Groups {
  /** Those that have returned no job since they became due. */
  readonly unserved: Set<StoredQueue> = new Set()
  areUnservedFirst = true
  lastServed = 0
  lastMissed = 0
  readonly #all = new Map<StoredQueue, Cohort>()
  readonly #cohorts = new Map<string, Cohort>()

  get size(): number {
    return this.#all.size
  }

  /** A group that is there already keeps its turn. */
  set(name: StoredQueue, probes: readonly number[]): void {
    const key = probes.join()
    if (this.#all.get(name)?.key === key) return
    this.#leaveCohort(name)
    const cohort = this.#cohorts.get(key) ?? { key, probes, names: new Set() }
    this.#cohorts.set(key, cohort)
    cohort.names.add(name)
    this.#all.set(name, cohort)
  }

  delete(name: StoredQueue): void {
    this.#leaveCohort(name)
    this.#all.delete(name)
    this.unserved.delete(name)
  }

  moveToEnd(name: StoredQueue): void {
    const cohort = this.#all.get(name)
    if (cohort === undefined) return
    this.#all.delete(name)
    this.#all.set(name, cohort)
    cohort.names.delete(name)
    cohort.names.add(name)
    this.#cohorts.delete(cohort.key)
    this.#cohorts.set(cohort.key, cohort)
  }

  *inOrder(isOpen: (probes: readonly number[]) => boolean): Iterable<StoredQueue> {
    if (this.size > MAX_PASSED_OVER) {
      const open = [...this.#cohorts.values()].filter(({ probes }) => isOpen(probes))
      if (open.reduce((rest, { names }) => rest - names.size, this.size) > MAX_PASSED_OVER) {
        for (const { names } of open) yield* names
        return
      }
    }
    if (this.areUnservedFirst) yield* this.unserved
    yield* this.#all.keys()
  }

  #leaveCohort(name: StoredQueue): void {
    const cohort = this.#all.get(name)
    cohort?.names.delete(name)
    if (cohort?.names.size === 0) this.#cohorts.delete(cohort.key)
  }
}
