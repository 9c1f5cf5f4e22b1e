import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { createAppPool } from '../chaos/app-tables.ts'
import { retryOnDatabaseError } from '../chaos/retry.ts'
import { needsWorker } from './events.ts'
import { handleChildren } from './gather.ts'
import { emptyTransaction, GRACE_MS, hook, LEASE_MS } from './kinds.ts'
import type { Trial } from './kinds.ts'
import { createSharedLog } from './log.ts'
import { memberAt, openMembers } from './members.ts'
import type { Placement } from './members.ts'
import { handleProbes, logLags, PROBE } from './probes.ts'
import { register } from './register.ts'
import { consume } from './side-work.ts'

export interface TrialSettings {
  readonly trials: readonly Trial[]
  readonly members: Placement
  readonly sharedLog: string
  readonly probeLog: string
}

const CONCURRENCY = 200

/** Runs the jobs of the trials until the signal aborts. `members` may lead through proxies. */
export async function startWorker(
  settings: TrialSettings,
  signal: AbortSignal,
  members: Placement = settings.members,
): Promise<{ name: string; ended: Promise<void> }> {
  const { trials } = settings
  const [first, ...others] = members
  const connections = trials[0]?.connections === '4' ? 4 : undefined
  const openAll = () => openMembers(members, { connections }, trials[0]?.listenUrl === 'set')
  // Only a fleet opens while a server is down.
  const mayBeDown = others.length === 0 && first.loses === 'everything'
  const clients = await (mayBeDown ? retryOnDatabaseError(openAll) : openAll())
  const caps = trials.map(({ name, limit }) => [name, limit === 'cap-1' ? 1 : CONCURRENCY])
  const queues = { default: CONCURRENCY, ...Object.fromEntries(caps) }
  const worker = clients.worker({
    concurrency: CONCURRENCY,
    queues,
    grace: GRACE_MS,
    abort: trials[0]?.abort,
  })
  const log = createSharedLog(settings.sharedLog, worker.id)
  const stop = new AbortController()
  const stopped = once(stop.signal, 'abort')
  if (first.loses !== undefined) {
    const probeLog = createSharedLog(settings.probeLog, worker.id).of(PROBE)
    handleProbes(worker, probeLog)
    void logLags(settings.members, probeLog, stop.signal)
  }
  worker.handle(hook, () => undefined)
  worker.handle(emptyTransaction, async ({ lock }, run) => {
    const mill = await clients.get(memberAt(members, Number(run.member ?? 0)))
    const commit = (): Promise<void> => run.transaction(() => Promise.resolve())
    return lock === undefined ? commit() : mill.withLock(lock, { ttl: LEASE_MS }, commit)
  })
  handleChildren(worker, log)
  for (const member of members) {
    const get = () => clients.get(member)
    // If the server is still down at the shutdown, those that wait end with the process.
    const mill =
      member.loses === 'everything'
        ? retryOnDatabaseError(() => (signal.aborted ? new Promise<never>(() => undefined) : get()))
        : await get()
    const shared = { member, mill, worker, pool: createAppPool(member.url, 30), stopped }
    for (const trial of trials.filter((_, index) => memberAt(members, index) === member)) {
      const application = { ...shared, trial, log: log.of(trial.name) }
      register(application, signal)
      if (trial.beside === 'stream') void consume(application, signal)
    }
  }
  if (trials.some(needsWorker)) await worker.start()

  async function shutDown(): Promise<void> {
    if (!signal.aborted) await once(signal, 'abort')
    await worker.stop()
    stop.abort()
    // Abandoned handlers continue, with a client that is still open.
    await pause(500)
    await clients.close()
  }
  return { name: worker.id, ended: shutDown() }
}
