import { createManualClock } from '../../src/core/time/manual-clock.ts'
import type { ManualClock } from '../../src/core/time/manual-clock.ts'
import type { JobKind, Run } from '../../src/index.ts'
import type { ActiveRun } from '../../src/worker/run/execution/active-run.ts'
import { OMITTED } from '../../src/worker/claim/send/claim-statements.ts'
import { createRun } from '../../src/worker/run/execution/execution.ts'
import { handledKind } from '../../src/worker/handlers.ts'
import type { RunServices } from '../../src/worker/run/handler/internals.ts'
import { CLAIMED } from './claimed-row.ts'
import { NOON } from './mill.ts'

interface RunSetup extends Partial<RunServices> {
  readonly clock?: ManualClock
  /** Receives the run before it starts. */
  readonly onCreated?: (run: ActiveRun) => void
}

/**
 * The outcome of a run with a timeout of five seconds and one attempt, whose input was not in the
 * response to its claim.
 */
export function endOfRun(
  kind: JobKind,
  handler: (input: unknown, run: Run) => unknown,
  { clock = createManualClock(NOON), onCreated, ...services }: RunSetup,
): Promise<unknown> {
  const row = { ...CLAIMED, payload: OMITTED, options: '{"timeoutMs":5000,"failures":1}' }
  return new Promise((resolve) => {
    const active = createRun(row, handledKind(kind, handler), {
      worker: 'ada',
      clock,
      services: {
        client: {},
        hold: async () => undefined,
        async readLargeValues(read) {
          read.payload = 'null'
          return true
        },
        clock,
        findKind: none,
        refuseUnlessAllowed: none,
        onDeferFailure: none,
        lateHandlers: { suspendDelayFor: none, onLateResume: none },
        maxPayload: 1_000,
        signalListeners: new Map(),
        steps: {
          read: none,
          save: none,
          markHandled: none,
          call: none,
          saveOn: none,
          isCommitted: none,
          assertVisible: none,
          writtenFollowUps: none,
          latestSignal: none,
          retryChildren: none,
          readChildren: none,
          readOutcomes: none,
          moveChildren: none,
          detachChildren: none,
        },
        warn: none,
        hintUntil: none,
        history: none,
        saveCarry: none,
        progress: none,
        outputs: { load: none, schedule: none, flush: none, flushIn: none },
        logs: { append: none, flush: none, flushAfterRun: none, isBehind: false },
        isSingleConnection: false,
        prepareJob: none,
        transact: none,
        keepError: () => Promise.resolve(),
        onUnreadable: none,
        storedValues: { result: none, attachment: none },
        ...services,
      },
      failures: null,
      onAborted: none,
      onEnd: (_run, decided) => {
        resolve(decided)
      },
      onWritten: none,
      onWriteError: none,
    })
    onCreated?.(active)
    active.start(NOON)
  })
}

/** For methods that neither the worker nor the handler may use. */
export function none(): never {
  throw new Error('unexpected call')
}
