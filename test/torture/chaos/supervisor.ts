import { setTimeout as pause } from 'node:timers/promises'
import type { TestServer } from '../../support/postgres-server.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import type { Fact } from '../history/fact.ts'
import { readFacts } from '../history/log.ts'
import { between, pick, seededRandom } from '../random.ts'
import type { Random } from '../random.ts'
import type { ProcessGroup, InjectedFault } from './process-group.ts'
import { processFaults } from './process-faults.ts'
import type { FaultInjector } from './process-faults.ts'
import { serverFaults } from './server-faults.ts'
import { trueNow } from './true-time.ts'

/**
 * Two loops inject faults concurrently, one into processes and their networks and one into the
 * server, so that they overlap in every way. Then the faults stop, and every process must resume
 * work. Then all producers stop, and the queues must drain. The seed determines the faults and
 * their order, but not their timing.
 */
export interface ChaosOptions {
  readonly seed: number
  readonly durationMs: number
  readonly workers: number
  readonly producers: number
  /** Milliseconds between two steps of a producer. */
  readonly intervalMs: number
  /** Extends the duration until there have been this many faults. Default 0. */
  readonly minFaults?: number | undefined
  /** Leaves out the faults in which only a timeout detects a dead connection, and the deadline for recoveries. */
  readonly isShort: boolean
  /** The budget of each process. Default: none. */
  readonly connections?: number | undefined
}

export interface ChaosTarget {
  readonly server: TestServer
  readonly database: string
  readonly processes: ProcessGroup
}

export async function supervise(
  target: ChaosTarget,
  options: ChaosOptions,
): Promise<readonly InjectedFault[]> {
  const { processes } = target
  const faults: InjectedFault[] = []
  const background = new Set<Promise<void>>()
  const inBackground = (work: Promise<void>): void => {
    background.add(work)
    void work.finally(() => background.delete(work))
  }
  for (let count = 0; count < options.workers; count += 1) await processes.start('worker', 0)
  for (let count = 0; count < options.producers; count += 1) await processes.start('producer', 0)

  const { seed, durationMs, isShort, minFaults = 0 } = options
  const end = performance.now() + durationMs
  const onProcesses = processFaults({ processes, inBackground })
  const onServer = serverFaults(target.server, target.database)
  const isOver = (): boolean => performance.now() >= end && faults.length >= minFaults
  const loop = { isOver, onFault: (fault: InjectedFault) => void faults.push(fault) }
  await Promise.all([
    injectFaults(onProcesses, {
      ...loop,
      random: seededRandom(seed),
      isShort,
      pauses: [300, 2_500],
    }),
    injectFaults(onServer, {
      ...loop,
      random: seededRandom(seed + 1),
      isShort,
      pauses: [1_000, 6_000],
    }),
  ])
  await Promise.all(background)
  return faults
}

interface FaultLoop {
  readonly random: Random
  readonly isOver: () => boolean
  readonly pauses: readonly [number, number]
  readonly isShort: boolean
  /** The budget of each process. Default: none. */
  readonly connections?: number | undefined
  readonly onFault: (fault: InjectedFault) => void
}

async function injectFaults(
  injectors: ReadonlyMap<string, FaultInjector>,
  loop: FaultLoop,
): Promise<void> {
  const { random, isOver, pauses, isShort } = loop
  const names = [...injectors.keys()].filter((name) => !isShort || name !== 'blackhole')
  while (!isOver()) {
    await pause(between(random, ...pauses))
    const name = pick(
      random,
      names.map((each) => [each, 1] as const),
    )
    const fault = await injectors.get(name)?.(random)
    if (fault !== undefined) loop.onFault(fault)
  }
}

// A half-open connection times out after 30 s, and each one that it hid takes as long again.
const RESUME_TIMEOUT_MS = 90_000

/** Every process must resume work. Returns a message for each that hangs. */
export async function findStalledProcesses(processes: ProcessGroup): Promise<readonly string[]> {
  const since = trueNow()
  let stalled: readonly string[] = []
  await until(
    () => {
      stalled = [...processes.members].flatMap(({ role, process }) => {
        const recent = readFacts(process.log).filter(({ at }) => at >= since)
        const expected = role === 'worker' ? WORKER_CHECKS : PRODUCER_CHECKS
        const missing = expected.filter((each) => !recent.some(each.is))
        return missing.map(({ name }) => `${role} ${process.name} ${name}`)
      })
      return stalled.length === 0
    },
    { ms: RESUME_TIMEOUT_MS, every: 500 },
  ).catch(() => undefined)
  return stalled.map((each) => `${each} within ${RESUME_TIMEOUT_MS} ms after the last fault`)
}

interface ActivityCheck {
  readonly name: string
  readonly is: (fact: Fact) => boolean
}

const WORKER_CHECKS: readonly ActivityCheck[] = [
  { name: 'settled nothing', is: ({ what }) => what === 'settled' },
  {
    name: 'started no transactional run',
    is: (fact) => fact.what === 'started' && fact.isTransactional,
  },
  { name: 'held no lock', is: ({ what }) => what === 'took' },
]
const PRODUCER_CHECKS: readonly ActivityCheck[] = [
  { name: 'enqueued nothing', is: ({ what }) => what === 'enqueued' },
]

const DRAIN_TIMEOUT_MS = 180_000

/** Stops the producers and the schedules, waits until the queues are drained, and stops the workers. */
export async function windDown(processes: ProcessGroup, url: string): Promise<void> {
  const of = (role: string): Promise<unknown> =>
    Promise.all(
      [...processes.members].filter((each) => each.role === role).map(processes.terminate),
    )
  await of('producer')
  await runSql(url, 'update millrace.schedules set paused_at = now()')
  // The invariant checks report what is left.
  await until(async () => Number((await runSql(url, COUNT_REMAINING))[0]?.['left_over']) === 0, {
    ms: DRAIN_TIMEOUT_MS,
    every: 250,
  }).catch(() => undefined)
  await of('worker')
}

const COUNT_REMAINING = `
  select
    (select count(*) from millrace.ready) + (select count(*) from millrace.leases)
    + (select count(*) from millrace.outbox_inbox) + (select count(*) from millrace.outbox_heads)
    + (select count(*) from committed c where not exists (
        select from seen s where s.consumer = 'totals' and s.id = c.id))
    + (select count(*) from committed c where not exists (
        select from seen s where s.consumer = 'mailer' and s.id = c.id)) as left_over`
