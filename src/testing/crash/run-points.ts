import { runDetached } from '../../core/async/run-detached.ts'
import { currentHandler } from '../../core/run-scope.ts'
import type { Clock } from '../../core/time/clock.ts'
import { forHandler } from '../../core/warn.ts'
import type { Warn } from '../../core/warn.ts'
import type { Run } from '../../index.ts'
import { neverSettled } from '../../worker/run/handler/values.ts'
import type { Case, Point, PointType, Reach } from './cases.ts'
import type { History } from './history.ts'
import { addPoints, afterPoint, crashScope } from './points.ts'
import type { CrashScope } from './points.ts'
import type { SimulatedProcess } from './process.ts'
import type { CaseGate } from './relay/gate.ts'
import { createStatementPoints } from './statement-points.ts'

/** Records the points of one run, and warns about what it does where there are none. */
export interface RunPoints extends Pick<CrashScope, 'statements'> {
  readonly jobId: string
  readonly onCommit: NonNullable<CaseGate['reach']>
  readonly onFakeWithoutPoints: (name: string) => void
  hasReturned(): boolean
  callHandler(next: () => Promise<unknown>): Promise<void>
}

/** What the runs of a case share. */
export interface CaseContext extends Pick<CrashScope, 'failUnsupported'> {
  readonly current: Case | undefined
  readonly gate: CaseGate | undefined
  readonly relayPort: number | undefined
  readonly hasStatementPoints: boolean
  readonly clock: Clock
  readonly history: History
  readonly warn: Warn
  readonly running: ReadonlySet<RunPoints>
  /** The run that last wrote to each connection of the relay, by the port of its client. */
  readonly writers: Map<number | undefined, RunPoints>
  /** Returns the id of the point. */
  addPoint(kind: string, point: Omit<Point, 'id'>): string
  /** A race returns the promise of its end. */
  inject(type: PointType): Promise<void> | undefined
  park(): Promise<never>
}

export function createRunPoints(
  run: Run,
  process: SimulatedProcess,
  context: CaseContext,
): RunPoints {
  const { current, gate, history, running } = context
  const warn = forHandler(context.warn, currentHandler())
  const log = history.startRun(run)
  let hasReturned = false
  let hasEnded = false

  const record: Reach = (type, text, { event, sql, table, site = text } = {}) => {
    // Code may outlive its run, as the loser of a race does.
    if (process.isDead || hasEnded) return undefined
    const suffix = ` (job '${run.kind}', run ${run.number})`
    const point = { type, sql, table, text: text + suffix, site: site + suffix }
    const id = context.addPoint(run.kind, point)
    hasEnded = type === 'end'
    if (event !== undefined) log(event)
    if (id !== current?.pointId) return undefined
    log(`-- ${current.fault} ${text}`)
    history.markFault()
    return context.inject(type)
  }

  const reach: Reach = (type, text, details) => {
    const race = record(type, text, details)
    if (!process.isDead) return race
    return type === 'start' || type === 'end' ? neverSettled() : context.park()
  }

  function onEffect(effect: string): void {
    if (!hasReturned || process.isDead || current !== undefined) return
    // It may belong to another run: one of the same batch, or a later one that shares a limiter.
    if (![...running].every((each) => each.hasReturned())) return
    const text = `After the handler of kind "${run.kind}" had returned, it still caused ${effect}. A real worker may complete the job first, and a crash then loses that work.`
    warn(text, { code: 'work-after-handler' })
  }

  const onSocket: CrashScope['onSocket'] = ({ remoteAddress, remotePort, localPort }) => {
    if (remotePort === undefined || hasEnded) return
    if (gate && remotePort === context.relayPort) {
      gate.isNative = false
      context.writers.set(localPort, points)
    } else if (current === undefined) {
      const text = `A handler wrote to ${remoteAddress}:${remotePort}, where crashTest has no points. If that is PostgreSQL, connect through crashDatabase() and pass its URL as \`database\`. Replace other services with fakeEffect().`
      warn(text, { code: 'connection-without-points' })
    }
  }

  const logStatement = history.hasStatements ? log : () => undefined
  const statements =
    gate && context.hasStatementPoints
      ? createStatementPoints({ gate, reach: record, log: logStatement })
      : undefined
  const scope: CrashScope = {
    process,
    hasServer: gate !== undefined,
    // A job never resumes exactly on time.
    now: current?.fault === 'clock' ? () => context.clock.now() + run.number - 1 : undefined,
    failUnsupported: context.failUnsupported,
    statements,
    reach,
    log,
    onEffect,
    onSocket,
  }

  const points: RunPoints = {
    jobId: run.id,
    hasReturned: () => hasReturned,
    statements,
    onCommit(side, writes) {
      const commit = `commit of ${[...new Set(writes.map(({ label }) => label))].join(', ')}`
      // The worker waits for later commits, which are those of `run.defer`.
      if (side === 'after' && !hasEnded) onEffect(`the ${commit}`)
      void record('sql', `${side} the ${commit}`, {
        sql: writes.map(({ sql }) => sql).join(),
        event: side === 'after' && !history.hasStatements ? commit : undefined,
      })
    },
    onFakeWithoutPoints(name) {
      const text = `crashTest has no points at '${name}', because that fakeEffect or crashPoint was called outside the async context of the handler.`
      warn(text, { code: 'fake-without-points' })
    },
    async callHandler(next) {
      addPoints(run, scope)
      try {
        await afterPoint(reach('start', 'before the handler starts'), () =>
          crashScope.run(scope, next),
        )
        hasReturned = scope.isAbandoned !== true
      } finally {
        if (gate && process.isDead) gate.hasStopped = true
        // So that a write that was not awaited has its points in every case.
        else if (gate && !scope.isAbandoned) await runDetached(() => gate.untilQuiet())
        await reach('end', 'at the end of the run, before it was recorded')
      }
    },
  }
  return points
}
