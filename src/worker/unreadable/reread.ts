import { arrayText } from '../../core/array-text.ts'
import type { Clock } from '../../core/time/clock.ts'
import { createSleeper, untilAborted } from '../../core/async/wait.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import { readInput } from '../../jobs/define/input.ts'
import type { WorkerSetup } from '../options.ts'
import {
  freeRefused,
  MOST_FREED,
  NOT_CALLED,
  refusedInputs,
  waitingQueues,
} from './unreadable-statements.ts'
import { createRunState } from '../run/run-state.ts'

/**
 * Jobs that a worker could not read (`unreadable-jobs.ts`) wait up to two hours until they are tried again.
 * This worker may be of a release that can read them. Soon after its start, and then every ten minutes, it
 * reads the inputs of a few such jobs of each kind. If it can read all of them, it makes all unreadable
 * jobs of that kind due at once.
 */
export interface Reread {
  /** Checks until `stop`. */
  run(): Promise<void>
  stop(): void
}

export interface RereadOptions {
  readonly clock: Clock
  readonly lane: Lane
  readonly setup: Pick<WorkerSetup, 'kinds' | 'served'>
  readonly hintUntil: () => string
  readonly onFailure: (error: unknown) => void
}

// Not at once: many workers are stopped right after their start.
const FIRST_AFTER = 1_000
// During a deploy workers of the old release may claim the jobs again, and cannot read them.
const EVERY = 600_000
const AFTER_FAILURE = 10_000
// In one statement. If a worker serves more queues, the next statement goes on behind them.
const MOST_QUEUES = 500

export function createReread({ clock, lane, setup, hintUntil, onFailure }: RereadOptions): Reread {
  const sleeper = createSleeper(clock)
  const stopping = new AbortController()
  const { signal } = stopping

  async function run(): Promise<void> {
    await sleeper.sleep(FIRST_AFTER)
    while (!signal.aborted) {
      const pause = await check().then(
        () => EVERY,
        (error: unknown) => {
          onFailure(error)
          return AFTER_FAILURE
        },
      )
      await sleeper.sleep(pause)
    }
  }

  async function check(): Promise<void> {
    const { names, beginnings } = setup.served
    if (names !== null) await checkQueues(names)
    for (const beginning of beginnings) await checkQueuesFrom(beginning)
  }

  /** Checks all queues whose names begin like this. */
  async function checkQueuesFrom(beginning: string): Promise<void> {
    let behind = ''
    let found = MOST_QUEUES
    while (found === MOST_QUEUES && !signal.aborted) {
      const rows = await lane.run(waitingQueues, { beginning, behind, most: MOST_QUEUES })
      const served = rows.map(({ queue }) => queue).filter((queue) => setup.served.has(queue))
      if (served.length > 0) await checkQueues(served)
      behind = rows.at(-1)?.queue ?? behind
      found = rows.length
    }
  }

  async function checkQueues(names: readonly string[]): Promise<void> {
    const refused = { queues: arrayText(names), note: NOT_CALLED }
    const all = arrayText([...setup.kinds.keys()])
    const samples = await lane.run(refusedInputs, { ...refused, kinds: all })
    const readable = new Set(samples.map(({ kind }) => kind))
    for (const { kind, payload } of samples) {
      if (readable.has(kind) && !(await canRead(kind, payload))) readable.delete(kind)
    }
    if (readable.size === 0) return
    const kinds = arrayText([...readable])
    let freed = MOST_FREED
    while (freed === MOST_FREED && !signal.aborted) {
      const [row] = await lane.run(freeRefused, { ...refused, kinds, hint_until: hintUntil() })
      freed = row?.freed ?? 0
    }
  }

  /**
   * Reads the input as a run does before it calls the handler. The schema may be async and hang, so a stop
   * does not wait for it.
   */
  async function canRead(name: string, payload: string): Promise<boolean> {
    const kind = setup.kinds.get(name)?.kind
    if (kind === undefined || signal.aborted) return false
    const definition = definitionOf(kind)
    try {
      const reading = async (): Promise<unknown> => readInput(definition, payload)
      createRunState(definition, await untilAborted(signal, reading()), null)
      return true
    } catch {
      return false
    }
  }

  return {
    run,
    stop() {
      stopping.abort()
      sleeper.wake()
    },
  }
}
