import { defineJob, GiveUp, typed } from 'millrace'
import type { JobKind, Run } from 'millrace'
import { setTimeout as pause } from 'node:timers/promises'
import { between, pick } from '../random.ts'
import type { Random } from '../random.ts'

/** The input of a job. The checker derives from it how the job must end. */
export interface Task {
  /** Unique, and logged by the producer. */
  readonly number: number
  /** How long a run takes. */
  readonly ms: number
  /** Runs fail until the job has this many failures. */
  readonly failures: number
  readonly ends: 'completed' | 'gave-up' | 'failed'
  /** The run ignores its abort signal. */
  readonly ignoresAbort: boolean
  /** A run that succeeds writes its effect in `run.transaction`. */
  readonly isTransactional: boolean
}

interface TaskTypes {
  name: 'torture'
  input: Task
  parsed: Task
  carry: undefined
  result: unknown
}

export const FAILURE_LIMIT = 6

export const task: JobKind<TaskTypes> = defineJob('torture', {
  input: typed<Task>(),
  retry: { failures: FAILURE_LIMIT, backoff: { type: 'fixed', base: '200ms' } },
})

/** A random task: most are short and succeed, some fail, and some outlast their lease. */
export function randomTask(number: number, random: Random, leaseMs: number): Task {
  if (random() < 0.002) {
    return { ...plainTask(number, random), ms: between(random, leaseMs, leaseMs * 2) }
  }
  return {
    number,
    ms: between(random, 0, 50),
    failures: pick(random, [
      [0, 90],
      [1, 8],
      [3, 2],
    ]),
    ends: pick(random, [
      ['completed', 96],
      ['gave-up', 2],
      ['failed', 2],
    ]),
    ignoresAbort: random() < 0.1,
    isTransactional: random() < 0.1,
  }
}

/** A short task that always succeeds. */
export function plainTask(number: number, random: Random): Task {
  const work = { ms: between(random, 0, 20), failures: 0, ends: 'completed' } as const
  return { number, ...work, ignoresAbort: false, isTransactional: false }
}

export async function perform(input: Task, run: Run): Promise<void> {
  await pause(input.ms, undefined, input.ignoresAbort ? {} : { signal: run.signal })
  if (run.failures < input.failures || input.ends === 'failed') {
    throw new Error(`task ${input.number} fails as planned`)
  }
  if (input.ends === 'gave-up') throw new GiveUp(`task ${input.number} gives up as planned`)
}
