import { isFunction } from '../core/objects.ts'
import { checkOptions } from '../core/options.ts'
import { machineTime } from '../core/time/clock.ts'
import type { DurationInput } from '../core/time/duration.ts'
import type { Executor, Runner } from '../database/connections/executor.ts'
import { InvalidOptionError } from '../errors.ts'
import { attention } from './attention/attention.ts'
import { readFacts } from './attention/facts.ts'
import { allowTimeouts } from './attention/partial-reads.ts'
import { LIMITS } from './doctor/check.ts'
import { runDiagnosis } from './doctor/run-diagnosis.ts'
import type { Diagnosis, Finding } from './finding.ts'
import { readTargets } from './targets.ts'

/** Options for the methods of `mill.health`. */
export interface HealthOptions {
  /**
   * How long a due job may wait before it is reported, per queue name. Default: 5 minutes. A target
   * that you set also covers work that waits for another job, such as the later messages of a key.
   */
  targets?: Readonly<Record<string, DurationInput>> | undefined
}

/** Options for `mill.health.attention()`. */
export interface AttentionOptions extends HealthOptions {
  /**
   * Called with a description, such as `the dead jobs`, if one read times out. The findings that do
   * not need it are then returned. Without this option, or if all findings need it, the call rejects.
   */
  onTimeout?: ((what: string) => void) | undefined
}

/**
 * Reports problems with jobs, workers and the database server, and how to fix them. Available as
 * `mill.health`.
 */
export interface Health {
  /**
   * Lists the problems that need attention, most urgent first.
   *
   * It reports jobs that no worker claims or that wait too long, runs that fail or hang, dead jobs,
   * stuck workflows, schedules that are late, blocked or failed, halted outboxes, full workers,
   * forgotten pauses, consumers that are behind, and workers that were killed. An empty list means
   * that all is well. A finding clears within five minutes after its cause is fixed.
   *
   * It only reads, and every statement is bounded. Throws `InvalidOptionError`.
   *
   * @example
   * ```ts
   * const findings = await mill.health.attention({ targets: { mail: '1m' } })
   * for (const { subject, message, cure } of findings) console.log(subject, message, cure)
   * ```
   */
  attention(options?: AttentionOptions): Promise<readonly Finding[]>
  /**
   * Runs the checks of `attention`, and also examines the server. This covers its version and
   * settings, tables, privileges, connections, clocks, notifications, the pooler, old snapshots,
   * dead rows, and expired leases. It also reports which checks passed, and what this role may not
   * see.
   *
   * It takes about a second, on two dedicated connections. Every statement is read-only, and times
   * out after five seconds. Throws `InvalidOptionError`; a database that cannot be reached is a
   * finding.
   *
   * @example
   * ```ts
   * const { findings, passed } = await mill.health.diagnose()
   * ```
   */
  diagnose(options?: HealthOptions): Promise<Diagnosis>
}

export interface HealthParts {
  readonly executor: Executor
  readonly runner: () => Runner
}

export function createHealth({ executor, runner }: HealthParts): Health {
  return {
    async attention(options = {}) {
      checkOptions('attention()', options, ['targets', 'onTimeout'])
      const targetOf = readTargets(options.targets)
      const { onTimeout } = options
      if (onTimeout !== undefined && !isFunction(onTimeout))
        throw new InvalidOptionError('onTimeout', onTimeout, 'pass a function')
      const reader = onTimeout === undefined ? runner() : allowTimeouts(runner(), onTimeout)
      return attention(await readFacts(reader, executor, targetOf), targetOf)
    },
    async diagnose(options = {}) {
      checkOptions('diagnose()', options, ['targets'])
      const targetOf = readTargets(options.targets)
      return runDiagnosis(executor, { targetOf, machineNow: machineTime, limits: LIMITS })
    },
  }
}
