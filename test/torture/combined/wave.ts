import { randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../support/until.ts'
import { openClients } from './clients.ts'
import type { Clients } from './clients.ts'
import type { Combination } from './dimensions.ts'
import { EVENTS, needsWorker } from './events.ts'
import type { ProcessFault } from './events.ts'
import { historyOf } from './history.ts'
import type { Evidence, History } from './history.ts'
import type { Trial } from './kinds.ts'
import { createSharedLog, now, only } from './log.ts'
import type { SharedLog, TrialLog } from './log.ts'
import { memberAt } from './members.ts'
import type { Placement } from './members.ts'
import { runOldRelease } from './old-release.ts'
import { createOperator } from './operator.ts'
import type { Operator } from './operator.ts'
import type { Outages } from './outages.ts'
import { logLags, PROBE, sendProbes } from './probes.ts'
import type { Site } from './site.ts'
import { runTrial } from './trial.ts'
import { createRealWorkers } from './worker-group.ts'
import type { WorkerGroup } from './worker-group.ts'
import type { TrialSettings } from './worker.ts'

/** Trials that run together, in the same members and worker processes. */
interface Wave {
  readonly trials: readonly Trial[]
  readonly members: Placement
  readonly clients: Clients
  readonly outages: Outages
  readonly processes: WorkerGroup
  readonly log: SharedLog
  readonly signal: AbortSignal
}

interface PreparedTrial {
  readonly operator: Operator
  /** The first job, if an old release enqueues it. */
  readonly oldJob: Promise<string> | undefined
}

/** Without any fact. Above the longest poll of a worker, and below the longest wait of a batch. */
const STALL_MS = 45_000
const MAX_WAVE_MS = 400_000
const MAX_ACTIVE_TRIALS = 8
/** After this time, a trial no longer delays the next. */
const MAX_ACTIVE_MS = 20_000

/** Combinations can share a wave if they have the same key. */
export function waveKey({ event, connections, listenUrl, abort, handler }: Combination): string {
  const { fault = event === 'worker-pause' ? event : 'none' } = EVENTS[event]
  return `${fault} ${connections} ${listenUrl} ${abort} ${fault === 'kill' && handler === 'claim'}`
}

export async function runWave(
  { topology, outages }: Site,
  combinations: readonly Combination[],
): Promise<readonly History[]> {
  const name = `wave_${randomUUID().slice(0, 8)}`
  const members = await outages.whileUp(() => topology.place(name))
  const settings = settingsOf(combinations, members, join(topology.directory, name))
  try {
    return await runTrials(settings, outages, () => createRealWorkers(settings))
  } finally {
    await outages.whileUp(() => topology.remove(name))
  }
}

export function settingsOf(
  combinations: readonly Combination[],
  members: Placement,
  logPrefix: string,
): TrialSettings {
  const trials = combinations.map((each, index) => ({ ...each, name: `trial-${index}` }))
  return { trials, members, sharedLog: `${logPrefix}.log`, probeLog: `${logPrefix}-probes.log` }
}

export async function runTrials(
  settings: TrialSettings,
  outages: Outages,
  createWorkers: () => WorkerGroup,
): Promise<readonly History[]> {
  const { trials, members } = settings
  await using clients = await outages.whileUp(() => openClients(members, trials))
  using log = createSharedLog(settings.sharedLog, 'operator')
  using probeLog = createSharedLog(settings.probeLog, 'operator')
  const processes = createWorkers()
  const ending = new AbortController()
  setMaxListeners(0, ending.signal)
  const wave = { trials, members, clients, outages, processes, log, signal: ending.signal }
  const isTarget = (): boolean =>
    trials.some(
      ({ name }, index) =>
        memberAt(members, index).loses !== 'nothing' &&
        log.of(name).has('exposed') &&
        !log.of(name).has('event-over'),
    )
  const measuring = logLags(members, probeLog.of(PROBE), ending.signal)
  try {
    const prepared = await outages.whileUp(() => prepare(wave))
    // Under a budget, all runs compete for the connections of one client.
    await startWorkers(processes, trials[0]?.connections === '4' ? 1 : 2)
    outages.targets.add(isTarget)
    const supervising = supervise(wave).finally(() => ending.abort())
    const running = runPaced(prepared).finally(() => outages.targets.delete(isTarget))
    const probing = probe(wave, probeLog.of(PROBE), () => outages.targets.has(isTarget))
    const finishing = Promise.all([running, probing]).finally(() => ending.abort())
    const [[results, probeErrors]] = await Promise.all([finishing, supervising])
    return results.map((result, index) => {
      const { loses } = memberAt(members, index)
      return historyOf({
        ...result,
        errors: [...processes.violations, ...result.errors, ...probeErrors],
        facts: log.of(result.trial.name).facts(),
        outages: loses && { loses, spans: outages.spans, probes: probeLog.all() },
      })
    })
  } finally {
    ending.abort()
    await Promise.all([processes.close(), measuring])
  }
}

/** Returns the errors of the calls. */
async function probe(
  wave: Wave,
  log: TrialLog,
  hasTrials: () => boolean,
): Promise<readonly string[]> {
  const { trials, members, clients, signal } = wave
  if (!trials.some(needsWorker) || trials[0]?.event === 'worker-pause') return []
  const results = await Promise.allSettled(
    members
      .filter(({ loses }) => loses === 'nothing' || loses === 'effects')
      .map(async (member) => sendProbes(await clients.get(member), { ...wave, log }, hasTrials)),
  )
  // A trial that has stalled reports that itself.
  if (signal.aborted && !trials.every(({ name }) => wave.log.of(name).has('erased'))) return []
  return results.flatMap((each) =>
    each.status === 'rejected' ? [`a probe threw ${String(each.reason)}`] : [],
  )
}

/** Runs the old releases. Their trials report an error or a stall. */
async function prepare(wave: Wave): Promise<readonly PreparedTrial[]> {
  const operators = await Promise.all(
    wave.trials.map(async (trial, index) => {
      const member = memberAt(wave.members, index)
      return createOperator({
        ...wave,
        mill: await wave.clients.get(member, trial.client),
        trial,
        member,
        pool: wave.clients.poolOf(member),
        log: wave.log.of(trial.name),
      })
    }),
  )
  const prepared = operators.map((operator) => ({
    operator,
    oldJob: operator.trial.change === 'none' ? undefined : runOldRelease(operator),
  }))
  const settled = Promise.allSettled(prepared.flatMap(({ oldJob }) => oldJob ?? []))
  // New workers beside an old release would run its jobs with the old options. So only a stall ends the wait.
  for (;;) {
    const { length } = wave.log.all()
    const results = await Promise.race([settled, pause(STALL_MS, undefined, { ref: false })])
    if (results !== undefined || wave.log.all().length === length) return prepared
  }
}

/** An overloaded worker would hide overlaps, because a job that must wait would start late anyway. */
async function runPaced(
  prepared: readonly PreparedTrial[],
): Promise<readonly Omit<Evidence, 'facts'>[]> {
  const results = []
  const checks: (() => boolean)[] = []
  for (const { operator, oldJob } of prepared) {
    await until(() => checks.filter((isActive) => isActive()).length < MAX_ACTIVE_TRIALS, {
      every: 100,
    })
    const { trial, log } = operator
    let end = now() + MAX_ACTIVE_MS
    checks.push(() => now() < end && !(EVENTS[trial.event].fault && log.has('exposed')))
    results.push(runTrial(operator, oldJob).finally(() => (end = 0)))
    await pause(100)
  }
  return Promise.all(results)
}

/** Injects the fault whenever runs wait for it. Returns when the wave has ended or stalled. */
async function supervise(wave: Wave): Promise<void> {
  const { trials, log, signal, processes, outages } = wave
  const { fault } = EVENTS[trials[0]?.event ?? 'none']
  const start = now()
  // Trials may wait for a server that is down.
  const uptimeSince = (time: number): number =>
    outages.spans.reduce(
      (ms, { from, to }) => ms - Math.max(0, Math.min(to, now()) - Math.max(from, time)),
      now() - time,
    )
  while (!signal.aborted && uptimeSince(start) < MAX_WAVE_MS && processes.violations.length === 0) {
    await pause(100)
    const lastFactAt = Math.max(log.all().at(-1)?.at ?? 0, start)
    if (uptimeSince(lastFactAt) > STALL_MS) return
    const { length } = awaitingFault(wave)
    const isReady = length >= trials.length || (length > 0 && now() - lastFactAt > 1_500)
    if (fault === undefined || !isReady) continue
    // A freeze lasts until other workers have recovered the jobs, which needs their server.
    await (fault === 'freeze' ? outages.whileUp(() => inject(wave, fault)) : inject(wave, fault))
  }
}

function awaitingFault({ log }: Wave) {
  const hits = only(log.all(), 'process-hit')
  return only(log.all(), 'exposed').filter(
    ({ process, position }) =>
      !hits.some((hit) => hit.target === process && hit.position > position),
  )
}

async function inject(wave: Wave, fault: ProcessFault): Promise<void> {
  const { trials, processes, log, clients } = wave
  const names = new Set(awaitingFault(wave).map(({ process }) => process))
  const targets = processes.running().filter(({ name }) => names.has(name))
  if (fault === 'disconnect') for (const target of targets) target.disconnect()
  if (fault === 'kill') await Promise.all(targets.map((target) => target.kill()))
  if (fault === 'freeze') for (const target of targets) target.freeze()
  if (fault !== 'disconnect') await startWorkers(processes, targets.length)
  if (fault === 'deploy') await Promise.all(targets.map((target) => target.terminate()))
  if (fault === 'freeze') {
    const frozen = awaitingFault(wave).filter(({ process }) => names.has(process))
    const recoveries = frozen.map(({ trial, job, run }) =>
      until(
        async () => {
          const index = trials.findIndex(({ name }) => name === trial)
          const mill = await clients.get(memberAt(wave.members, index))
          const record = await mill.jobs.get(job)
          return record?.state !== 'running' || record.run > run
        },
        { ms: STALL_MS / 2, every: 300 },
      ),
    )
    await Promise.allSettled(recoveries)
    // The old run then continues while its job runs elsewhere.
    await pause(300)
  }
  for (const target of names) {
    for (const { name } of trials) log.of(name).emit({ what: 'process-hit', target })
  }
  if (fault === 'freeze') for (const target of targets) target.thaw()
}

async function startWorkers(processes: WorkerGroup, length: number): Promise<void> {
  await Promise.all(Array.from({ length }, () => processes.start()))
}
