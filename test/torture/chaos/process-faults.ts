import { setTimeout as pause } from 'node:timers/promises'
import { between, pick } from '../random.ts'
import type { Random } from '../random.ts'
import type { ProcessGroup, GroupMember, InjectedFault } from './process-group.ts'
import { injectFault } from './process-group.ts'
import { LEASE_MS } from './kinds.ts'
import { randomRejection } from './rejections.ts'

/**
 * Injects a fault. It draws its random numbers first, so that they depend only on the seed and not
 * on timing.
 */
export type FaultInjector = (random: Random) => Promise<InjectedFault | undefined>

export interface ProcessFaultOptions {
  readonly processes: ProcessGroup
  /** Runs work in the background. It is awaited at the end. */
  readonly inBackground: (work: Promise<void>) => void
}

const MINUTES = 60_000
const SHIFTS = [
  [0, 2],
  [5 * MINUTES, 1],
  [-5 * MINUTES, 1],
] as const
// When the server's keepalive has found out that a client is gone.
const KEEPALIVE_TIMEOUT_MS = 5_000

/** Faults of processes and their networks. Each hits one process. */
export function processFaults({
  processes,
  inBackground,
}: ProcessFaultOptions): ReadonlyMap<string, FaultInjector> {
  function anyMember(random: Random): GroupMember | undefined {
    const members = [...processes.members]
    return members[Math.floor(random() * members.length)]
  }

  /** A fault of a random process, if there is one. */
  function onOneProcess(
    how: string,
    prepare: (random: Random) => (member: GroupMember) => Promise<void>,
  ): readonly [string, FaultInjector] {
    return [
      how,
      async (random) => {
        const member = anyMember(random)
        const work = prepare(random)
        if (member === undefined) return undefined
        return injectFault(how, member.process.name, () => work(member))
      },
    ]
  }

  return new Map([
    onOneProcess('kill', (random) => {
      const shiftMs = pick(random, SHIFTS)
      return async (member) => {
        await processes.kill(member)
        // The fault ends here; the replacement starts in the background.
        inBackground(processes.start(member.role, shiftMs))
      }
    }),
    onOneProcess('terminate', (random) => {
      const shiftMs = pick(random, SHIFTS)
      return async (member) => {
        const ending = processes.terminate(member)
        inBackground(ending)
        inBackground(processes.start(member.role, shiftMs))
      }
    }),
    onOneProcess('freeze', (random) => {
      const ms = between(random, LEASE_MS / 4, LEASE_MS * 2)
      return async (member) => {
        member.process.freeze()
        await pause(ms)
        member.process.thaw()
      }
    }),
    onOneProcess('cut', () => async (member) => {
      member.proxy.reset()
    }),
    onOneProcess('reject', (random) => {
      const [response, ms] = [randomRejection(random), between(random, 500, 4_000)]
      // Either resets the open connections too, or affects only new ones.
      const hitsAllConnections = random() < 0.5
      return async (member) => {
        member.reject(response)
        if (hitsAllConnections) member.proxy.reset()
        await pause(ms)
        member.reject(undefined)
      }
    }),
    onOneProcess('delay', (random) => {
      const [delay, ms] = [between(random, 20, 400), between(random, 500, 4_000)]
      return async (member) => {
        member.proxy.delay(delay)
        await pause(ms)
        member.proxy.delay(0)
      }
    }),
    onOneProcess('stall', (random) => {
      const ms = between(random, 500, LEASE_MS * 2)
      return async (member) => {
        member.proxy.delay(Number.POSITIVE_INFINITY)
        await pause(ms)
        member.proxy.delay(0)
      }
    }),
    onOneProcess('blackhole', (random) => {
      const ms = between(random, 500, LEASE_MS * 2)
      // Either kills idle connections too, or only those on which something is sent meanwhile.
      const hitsAllConnections = random() < 0.5
      return async (member) => {
        if (hitsAllConnections) member.proxy.killSilently()
        member.proxy.freeze()
        await pause(ms)
        member.proxy.thaw()
        inBackground(pause(KEEPALIVE_TIMEOUT_MS).then(member.proxy.forgetDead))
      }
    }),
    onOneProcess('clock', (random) => {
      const shiftMs = between(random, -5 * MINUTES, 5 * MINUTES)
      return async (member) => {
        member.process.shiftClock(shiftMs)
      }
    }),
  ])
}
