import { anySignal } from '../core/async/signals.ts'
import { Client } from '../client.ts'
import type { FleetContext } from '../core/contracts/fleet-context.ts'
import { createId } from '../core/id.ts'
import { afterRealTime } from '../core/time/clock.ts'
import { createWarn, createWarnOnce } from '../core/warn.ts'
import { ClosedError } from '../errors.ts'
import { createWorker, JobWorker } from '../worker/api.ts'
import type { Worker, WorkerParts } from '../worker/api.ts'
import { createSlotPool } from '../worker/claim/capacity/slot-pool.ts'
import { createPauseWaiters } from '../worker/control/pause-waiters.ts'
import type { LiveSetup, WorkerControl } from '../worker/control/worker-control.ts'
import { createWarnings } from '../worker/warnings.ts'
import { workerId } from '../worker/worker-context.ts'
import { startWorker } from '../worker/worker.ts'
import type { RunningWorker, StartedWorker } from '../worker/worker.ts'

/**
 * Runs the jobs of all members of a fleet, and has the methods of an ordinary worker. Create one
 * with `fleet.worker()`.
 *
 * `concurrency`, `ahead` and the caps of queues and handlers are totals over all members.
 * `run.member` names the member of a job. If the worker cannot start for one member, it logs a
 * warning, serves the others and tries again.
 */
export type FleetWorker<Names extends string = never> = Worker<Names>

interface FleetWorkerParts
  extends Pick<WorkerParts, 'options' | 'onStopped'>, Pick<FleetContext, 'clock' | 'origin'> {
  /** Keeps all members open, and reports each present and future client. */
  readonly watch: (onOpen: (name: string, client: Client) => void) => {
    stop(): void
    /** Resolves when each member has opened or failed. */
    settled(): Promise<void>
  }
  readonly list: () => readonly { readonly state: string; readonly error?: unknown }[]
}

/** The worker of one member, until it has stopped. */
interface MemberWorker {
  readonly name: string
  readonly worker: Worker
  readonly started: RunningWorker
  readonly stopping: AbortSignal
}

const RESTART_INTERVAL_MS = 30_000
const START_TIMEOUT_MS = 3_000

export function createFleetWorker(parts: FleetWorkerParts): FleetWorker {
  const id = workerId(createId(parts.clock.now()).slice(-8).toLowerCase())
  return createWorker({
    id,
    options: parts.options,
    onStopped: parts.onStopped,
    warn: createWarn(parts),
    origin: parts.origin,
    start: (setup, isOneOff) => startMembers({ ...parts, id, isOneOff }, { ...setup }),
  })
}

function startMembers(
  parts: FleetWorkerParts & { readonly id: string; readonly isOneOff: boolean },
  setup: LiveSetup,
): StartedWorker {
  const { id, clock, isOneOff } = parts
  const { grace } = parts.options
  const slotPool = createSlotPool(setup, clock)
  const members = new Set<MemberWorker>()
  const starting = new Set<Promise<void>>()
  const failed = new Map<Client, { readonly name: string; readonly error: unknown }>()
  const pauses = createPauseWaiters(
    {
      active: () => [...members].flatMap(({ started }) => started.control.active()),
      isWritten: () => [...members].every(({ started }) => started.control.isWritten()),
    },
    { clock, warn: createWarnOnce(parts, id, setup.kinds) },
  )
  const live = (): readonly MemberWorker[] => [...members].filter((each) => !each.stopping.aborted)
  const watcher = parts.watch(add)
  // It also keeps the process alive while no member is open.
  let cancelRestart = clock.after(RESTART_INTERVAL_MS, restartFailed)

  function add(name: string, client: Client): void {
    const attempt = startMember(name, client)
      .catch((error: unknown) => {
        if (error instanceof ClosedError) return
        failed.set(client, { name, error })
        createWarnings({ ...parts, worker: id })(
          `the worker of member ${JSON.stringify(name)} could not start, and will try again`,
        )(error)
      })
      .finally(() => starting.delete(attempt))
    starting.add(attempt)
  }

  async function startMember(name: string, client: Client): Promise<void> {
    const worker = client.worker({ grace })
    await JobWorker.startWith(worker, () => {
      const context = { ...Client.workersOf(client).context(), isOneOff, slotPool }
      // An id of its own, because an earlier worker of this member may still be stopping.
      const started = startWorker(worker.id, setup, context)
      const stopping = new AbortController()
      const member: MemberWorker = { name, worker, started, stopping: stopping.signal }
      members.add(member)
      return {
        ...started,
        stop(graceMs) {
          stopping.abort()
          return started.stop(graceMs).finally(() => members.delete(member))
        },
      }
    })
  }

  function restartFailed(): void {
    cancelRestart = clock.after(RESTART_INTERVAL_MS, restartFailed)
    for (const [client, { name }] of failed) add(name, client)
    failed.clear()
  }

  async function allStarted(): Promise<void> {
    await watcher.settled()
    await Promise.all(starting)
  }

  /** A handler may enqueue in a member that was idle already. So the checks repeat until no run starts during them. */
  async function untilIdle(signal: AbortSignal): Promise<void> {
    const errors = new Map<MemberWorker, unknown>()
    let counts: ReadonlyMap<MemberWorker, number>
    let rounds = 0
    await allStarted()
    do {
      rounds += 1
      counts = new Map(live().map((member) => [member, member.started.control.startedRuns()]))
      const checks = live()
        .filter((member) => !errors.has(member))
        .map(async (member) => {
          using stop = anySignal([signal, member.stopping])
          await member.started.control
            .untilIdle(stop)
            .catch((error: unknown) => errors.set(member, error))
        })
      await Promise.all(checks)
      if (signal.aborted) return
      // Runs that started before the first round may have ended during it.
    } while (
      rounds < 2 ||
      live().some((each) => counts.get(each) !== each.started.control.startedRuns())
    )
    const unserved = [...failed.values(), ...parts.list().filter(({ state }) => state === 'failed')]
    const causes = [...errors.values(), ...unserved.map(({ error }) => error)]
    if (causes.length > 0) throw causes[0]
  }

  function change(changes: Partial<LiveSetup>, apply: (control: WorkerControl) => void): void {
    Object.assign(setup, changes)
    for (const { started } of live()) apply(started.control)
  }

  function stopNow(): void {
    for (const { started } of members) started.stopNow()
  }

  return {
    control: {
      setConcurrency: (concurrency) =>
        change({ concurrency }, (each) => each.setConcurrency(concurrency)),
      setQueues: (queues) => change(queues, (each) => each.setQueues(queues)),
      setPaused(isPaused) {
        change({ isPaused }, (each) => each.setPaused(isPaused))
        if (!isPaused) pauses.release()
      },
      untilDrained: pauses.wait,
      untilIdle,
    },
    published: () =>
      new Promise((resolve, reject) => {
        allStarted().finally(afterRealTime(START_TIMEOUT_MS, resolve)).then(resolve, reject)
      }),
    async stop(graceMs) {
      watcher.stop()
      cancelRestart()
      // A member that was removed earlier may have a longer grace period.
      const cancelGrace = clock.after(graceMs, stopNow)
      const stops = [...members].map(({ worker, stopping }) =>
        stopping.aborted ? worker[Symbol.asyncDispose]() : worker.stop({ grace: graceMs }),
      )
      await Promise.allSettled(stops)
      cancelGrace()
      await Promise.all(stops)
    },
    stopNow,
    get running() {
      return [...members].flatMap(({ name, started }) =>
        started.running.map((job) => Object.assign(job, { member: name })),
      )
    },
  }
}
