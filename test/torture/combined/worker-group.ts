import { createProcessGroup } from '../chaos/process-group.ts'
import type { TrialSettings } from './worker.ts'

/** The worker processes of a wave, real or simulated. */
export interface WorkerGroup {
  /** Unexpected exits and missed shutdowns. */
  readonly violations: readonly string[]
  running(): readonly WorkerProcess[]
  /** Resolves when one more worker is ready. */
  start(): Promise<void>
  /** Kills those that are still running. */
  close(): Promise<void>
}

export interface WorkerProcess {
  readonly name: string
  kill(): Promise<void>
  /** Resolves when it has shut down. */
  terminate(): Promise<void>
  freeze(): void
  thaw(): void
  disconnect(): void
}

export function createRealWorkers(settings: TrialSettings): WorkerGroup {
  const group = createProcessGroup(settings.members[0].url, {
    seed: 0,
    intervalMs: 0,
    worker: { program: 'combined/worker-process.ts', settings },
    otherUrls: settings.members.map(({ url }) => url),
  })
  return {
    violations: group.violations,
    running: () =>
      [...group.members].map((member) => ({
        ...member.process,
        kill: () => group.kill(member),
        terminate: () => group.terminate(member),
        disconnect: () => member.proxies.forEach((proxy) => proxy.reset()),
      })),
    start: () => group.start('worker', 0),
    close: group.close,
  }
}
