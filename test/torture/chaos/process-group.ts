import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { proxyTo } from '../../support/proxy.ts'
import type { Proxy } from '../../support/proxy.ts'
import { startProcess } from '../process.ts'
import type { Program, TortureProcess } from '../process.ts'
import type { ChaosProducerSettings } from './producer-process.ts'
import { trueNow } from './true-time.ts'
import type { ChaosWorkerSettings } from './worker-process.ts'

/**
 * The processes of the scenario. Each is behind its own proxy, so that network faults can hit one
 * of them. None may exit by itself, and each must exit on SIGTERM.
 */
export interface ProcessGroup {
  readonly members: ReadonlySet<GroupMember>
  /** Unexpected exits and missed shutdowns. */
  readonly violations: readonly string[]
  readonly logs: readonly string[]
  /**
   * Each shutdown from SIGTERM to exit, also after the last fault. A worker that shuts down
   * releases the jobs that it has claimed and not started.
   */
  readonly shutdowns: readonly InjectedFault[]
  /** Each startup. On a busy machine it may take long, and others may have to wait for it. */
  readonly startups: readonly InjectedFault[]
  /** How many processes were started. */
  readonly startedCount: number
  /** `folder`: another version of the package, see `startProcess`. */
  start(role: Role, shiftMs: number, folder?: string): Promise<void>
  /** SIGKILL, at any point of its work. */
  kill(member: GroupMember): Promise<void>
  /** SIGTERM: it must end by itself. */
  terminate(member: GroupMember): Promise<void>
  /** Kills the remaining processes. */
  close(): Promise<void>
}

export type Role = 'worker' | 'producer'

export interface GroupMember {
  readonly role: Role
  readonly process: TortureProcess
  readonly proxy: Proxy
  /** That one, and those to `otherUrls`. */
  readonly proxies: readonly Proxy[]
  /** Rejects each new connection with this response from now on. Undefined accepts connections again. */
  reject(response: Buffer | undefined): void
}

export interface ProcessGroupOptions {
  readonly seed: number
  /** Milliseconds between two steps of a producer. */
  readonly intervalMs: number
  /** The budget of each client. Default: none. */
  readonly connections?: number | undefined
  /** Another program for the workers, and its additional settings. */
  readonly worker?: { readonly program: Program; readonly settings: object }
  /** Further databases that the processes use. */
  readonly otherUrls?: readonly string[]
}

export interface Routes {
  /** The URL of the process's proxy, by the URL of the database. */
  readonly routes: Readonly<Record<string, string>>
}

// Allows for the grace period, statements on half-open connections, and a slow machine.
const EXIT_TIMEOUT_MS = 60_000
/** Each producer numbers its enqueues in a range of this size. */
const RANGE = 1_000_000

const PROGRAMS = {
  worker: 'chaos/worker-process.ts',
  producer: 'chaos/producer-process.ts',
} as const

export function createProcessGroup(url: string, options: ProcessGroupOptions): ProcessGroup {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-chaos-'))
  const members = new Set<GroupMember>()
  const violations: string[] = []
  const logs: string[] = []
  const shutdowns: InjectedFault[] = []
  const startups: InjectedFault[] = []
  let startedCount = 0

  async function start(role: Role, shiftMs: number, folder?: string): Promise<void> {
    const starting = startNext(role, shiftMs, folder).catch((error: unknown) => {
      violations.push(`a ${role} ended before it was ready: ${String(error)}`)
    })
    startups.push(await injectFault('start', null, () => starting))
  }

  async function startNext(role: Role, shiftMs: number, folder?: string): Promise<void> {
    // Before the first await, because several may start at the same time.
    const index = startedCount
    startedCount += 1
    let rejection: Buffer | undefined
    const proxy = await proxyTo(url, { reject: () => rejection })
    const proxies = new Map([[url, proxy]])
    for (const other of options.otherUrls ?? []) {
      if (!proxies.has(other)) proxies.set(other, await proxyTo(other))
    }
    const log = join(directory, `${index}.log`)
    logs.push(log)
    const own: ChaosWorkerSettings & Routes = {
      routes: Object.fromEntries([...proxies].map(([target, each]) => [target, each.url])),
      url: proxy.url,
      log,
      seed: options.seed * 1_000 + index,
      connections: options.connections,
    }
    const production = { first: index * RANGE, intervalMs: options.intervalMs }
    const settings: ChaosWorkerSettings | ChaosProducerSettings =
      role === 'worker' ? { ...own, ...options.worker?.settings } : { ...own, ...production }
    const program = role === 'worker' && options.worker ? options.worker.program : PROGRAMS[role]
    const process = await startProcess(program, settings, { shiftMs, folder })
    const reject = (response: Buffer | undefined): void => void (rejection = response)
    const member = { role, process, proxy, proxies: [...proxies.values()], reject }
    members.add(member)
    void watch(member)
  }

  /** A process that is still in the group when it exits has exited by itself. */
  async function watch(member: GroupMember): Promise<void> {
    const how = await member.process.ended.then(
      () => 'with code 0',
      (error: unknown) => String(error),
    )
    if (members.delete(member)) {
      violations.push(`${member.role} ${member.process.name} ended by itself: ${how}`)
    }
  }

  async function terminate(member: GroupMember): Promise<void> {
    members.delete(member)
    shutdowns.push(await injectFault('terminate', member.process.name, () => ended(member)))
  }

  async function ended(member: GroupMember): Promise<void> {
    const done = new AbortController()
    const name = `${member.role} ${member.process.name}`
    const ending = member.process.terminate().catch((error: unknown) => {
      violations.push(`${name} failed after SIGTERM: ${String(error)}`)
    })
    const late = pause(EXIT_TIMEOUT_MS, 'late' as const, { signal: done.signal }).catch(
      () => undefined,
    )
    if ((await Promise.race([ending, late])) === 'late') {
      violations.push(`${name} did not exit within ${EXIT_TIMEOUT_MS} ms of SIGTERM`)
      await member.process.kill()
    }
    done.abort()
    await Promise.all(member.proxies.map((proxy) => proxy.close()))
  }

  async function kill(member: GroupMember): Promise<void> {
    members.delete(member)
    await member.process.kill()
    await Promise.all(member.proxies.map((proxy) => proxy.close()))
  }

  return {
    members,
    violations,
    logs,
    shutdowns,
    startups,
    get startedCount() {
      return startedCount
    },
    start,
    kill,
    terminate,
    async close() {
      await Promise.all([...members].map(kill))
      rmSync(directory, { recursive: true, force: true })
    },
  }
}

/** A fault with its start and end time. `target` is the process that it hit, or null for all. */
export interface InjectedFault {
  readonly how: string
  readonly target: string | null
  readonly from: number
  readonly to: number
}

/** Runs `work` and returns it as a fault with its times. */
export async function injectFault(
  how: string,
  target: string | null,
  work: () => Promise<void>,
): Promise<InjectedFault> {
  const from = trueNow()
  await work()
  return { how, target, from, to: trueNow() }
}
