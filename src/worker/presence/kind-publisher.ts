import { createBackgroundLoop } from '../../core/async/background-loop.ts'
import { createPhaseShift } from '../../core/time/timer-phase.ts'
import { afterRealTime } from '../../core/time/clock.ts'
import { currentRole } from '../../database/environment/environment-statements.ts'
import { isRowSecurityError } from '../../database/drivers/errors/translate-error.ts'
import { flag, migrationCommand } from '../../database/migrate/migration-command.ts'
import { DatabaseError, NotMigratedError } from '../../errors.ts'
import { declarationOf } from '../../jobs/define/declaration.ts'
import type { Declaration } from '../../jobs/define/declaration.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { publishKinds } from '../../jobs/kinds/kind-statements.ts'
import { outboxRuleOf } from '../../outbox/outbox.ts'
import type { Shared } from '../worker-context.ts'
import { INSUFFICIENT_PRIVILEGE } from '../../database/drivers/errors/sqlstates.ts'

/** Stores the declarations of a process, and reports that it still has them (ADR 47). */
export interface KindPublisher {
  /** Includes these kinds from the next report on. */
  add(kinds: Iterable<JobKind>): void
  /** Reports if that is due. Rejects only if limits are not stored yet, since no job may start then. */
  report(): Promise<void>
  /** The same, but it does not wait long, and rejects only if the role may not store the limits. */
  tried(): Promise<void>
  run(): Promise<void>
  /** Ends `run`, and withdraws the declarations. */
  close(): Promise<void>
}

export interface KindPublisherOptions extends Shared<'worker' | 'executor'> {
  readonly isOneOff: boolean
  readonly warn: (message: string) => (error: unknown) => void
}

// With the timeouts of the function `expire_publishers`, a killed worker stops counting within 55 seconds.
const REPORT_INTERVAL_MS = 30_000
const CONFLICT_INTERVAL_MS = 5_000
const RETRY_DELAY_MS = 1_000
const START_TIMEOUT_MS = 3_000

export function createKindPublisher(options: KindPublisherOptions): KindPublisher {
  const { worker, executor, isOneOff } = options
  const { clock } = executor
  const onFailure = options.warn('the kinds could not be published')
  const declarations = new Map<string, Declaration>()
  const shift = createPhaseShift(clock)
  let isStored = false
  let isReachable = false
  let dueAt = Number.NEGATIVE_INFINITY
  let reporting: Promise<void> | undefined
  const loop = createBackgroundLoop(clock, async () => {
    await report().catch(onFailure)
    return Math.max(RETRY_DELAY_MS, dueAt - clock.elapsed())
  })

  async function send(text: string | null): Promise<string | undefined> {
    const params = { worker, declarations: text, is_one_off: isOneOff }
    // Claims may wait for it, so it must not wait for maintenance.
    const [row] = await executor.lane('claim').run(publishKinds, params)
    return row?.status
  }

  // The start check tests only whether the role may read the tables.
  async function withGrantCommand(cause: unknown): Promise<unknown> {
    if (!(cause instanceof DatabaseError) || cause.sqlstate !== INSUFFICIENT_PRIVILEGE) return cause
    if (isRowSecurityError(cause.cause)) return cause
    const [row] = await executor
      .lane('claim')
      .run(currentRole, {})
      .catch(() => [])
    if (row === undefined) return cause
    const what = `role "${row.role}" may not publish kinds. The owner must grant access`
    const command = migrationCommand(executor.namespace, `grants ${flag('--role', row.role)}`)
    return new NotMigratedError(executor.namespace.schema, [{ what, command }])
  }

  async function reportNow(): Promise<void> {
    const startedAt = clock.elapsed()
    const intervalMs = shift(REPORT_INTERVAL_MS)
    try {
      let status = isStored ? await send(null) : 'unknown'
      if (status === 'unknown')
        status = await send(JSON.stringify(Object.fromEntries(declarations)))
      isStored = true
      isReachable = true
      dueAt = startedAt + (status === 'conflict' ? CONFLICT_INTERVAL_MS : intervalMs)
    } catch (cause) {
      const error = await withGrantCommand(cause)
      isReachable = false
      if (!isStored && [...declarations.values()].some(({ limits }) => limits !== undefined))
        throw error
      dueAt = clock.elapsed() + (error === cause ? RETRY_DELAY_MS : REPORT_INTERVAL_MS)
      onFailure(error)
    }
  }

  async function report(): Promise<void> {
    if (loop.isStopped || clock.elapsed() < dueAt) return
    reporting ??= reportNow().finally(() => {
      reporting = undefined
    })
    await reporting
  }

  return {
    add(kinds) {
      for (const kind of kinds) {
        const definition = definitionOf(kind)
        // A kind from `kinds.declared` lacks the computed options, and must not replace its source.
        if (definition.checkCall !== undefined) continue
        const declaration = declarationOf(definition, outboxRuleOf(kind))
        if (JSON.stringify(declaration) === JSON.stringify(declarations.get(kind.name))) continue
        declarations.set(kind.name, declaration)
        isStored = false
        dueAt = Number.NEGATIVE_INFINITY
      }
    },
    report,
    tried: () =>
      new Promise((resolve, reject) => {
        const cancel = afterRealTime(START_TIMEOUT_MS, resolve)
        void report()
          .catch((error: unknown) =>
            error instanceof NotMigratedError ? reject(error) : onFailure(error),
          )
          .finally(cancel)
          .then(resolve)
      }),
    run: loop.run,
    async close() {
      loop.stop()
      await reporting?.catch(() => undefined)
      // Otherwise the declarations expire, and the shutdown does not wait for another timeout.
      if (isReachable) await send('{}').catch(onFailure)
    },
  }
}
