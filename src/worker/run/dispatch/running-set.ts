import type { ActiveRun } from '../execution/active-run.ts'

/**
 * The runs whose handlers are running. Each run knows its index in the list, so that adding and
 * removing allocates nothing. A `Set` would grow and shrink all the time.
 */
export interface RunningSet {
  add(run: ActiveRun): void
  remove(run: ActiveRun): void
  /** A copy: the caller may end runs while it goes over them. */
  all(): readonly ActiveRun[]
  readonly size: number
}

export function createRunningSet(): RunningSet {
  const runs: ActiveRun[] = []
  return {
    add(run) {
      run.index = runs.length
      runs.push(run)
    },
    remove(run) {
      if (runs[run.index] !== run) return
      const last = runs.pop()
      if (last === undefined || last === run) return
      runs[run.index] = last
      last.index = run.index
    },
    all: () => [...runs],
    get size() {
      return runs.length
    },
  }
}
