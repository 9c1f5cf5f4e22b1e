import { defineStream, typed } from '../../../src/index.ts'
import type { JournalEntry, Mill } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { failingDatabase } from '../../support/failing-database.ts'
import type { DatabaseState, FailingDatabase } from '../../support/failing-database.ts'
import { gate } from '../../support/gate.ts'
import { until } from '../../support/until.ts'
import { child, defineKind, LEASE, LIMITS, MANUAL_CLAIM, PROGRAMS, TIMEOUT } from './programs.ts'
import type { Case, Kind, Script } from './programs.ts'

/** In seconds, by the longest wait that the outage exceeds. */
export const LENGTHS = { nothing: 3, ttl: 8, checkpoint: 13, lease: 20, timeout: 30 }
export const WORKERS = [
  'alone',
  'beside a healthy worker',
  'beside another affected worker',
] as const

export interface Outage {
  /** Undefined: there is none, and the same time passes. */
  readonly state: DatabaseState | undefined
  readonly exceeds: keyof typeof LENGTHS
  readonly workers: (typeof WORKERS)[number]
}

/** What became of one job. */
export interface Result extends Case {
  readonly id: string
  readonly state: string | undefined
  readonly journal: readonly JournalEntry[]
  /** In order, with repetitions. */
  readonly sent: readonly string[]
  readonly bookings: number
  readonly hasBegunWithoutLock: boolean
  readonly wasLiveAtRepair: boolean
}

export interface Trial {
  readonly results: readonly Result[]
  readonly warnings: FailingDatabase['warnings']
  /** The log of the affected client, when the outage ended. */
  readonly warningsAtRepair: FailingDatabase['warnings']
  readonly worker: string
  /** How often a consumer has applied the event that was published during the outage. */
  readonly consumed: number
}

interface Job extends Case {
  readonly kind: Kind
  readonly sent: string[]
  hasBegunWithoutLock: boolean
}

const events = defineStream('events', { data: typed<number>() })
const BACKOFF = { type: 'fixed', base: '1s' }
// Until the first renewal, so that the worker has the connections that a running one has.
const WARM_UP_SECONDS = 6
// A manual claim recovers every expired lease at once, so the worker gets this long to write its outcomes.
const KEPT_OUTCOMES_SECONDS = 10
const MAX_RECOVERY_SECONDS = 180

/** Runs one job for each case, all through the same outage. */
export async function runTrial(cases: readonly Case[], outage: Outage): Promise<Trial> {
  await using db = await failingDatabase()
  using begin = gate()
  using end = gate()
  const { admin } = db
  const jobs = cases.map((each, index): Job => {
    const retry = { ...LIMITS[each.limits], backoff: BACKOFF }
    const timeout = outage.exceeds === 'timeout' ? TIMEOUT : undefined
    const kind = defineKind(`job-${index}`, { retry, timeout })
    return { ...each, kind, sent: [], hasBegunWithoutLock: false }
  })
  const manualJobs = jobs.filter(({ write }) => write === MANUAL_CLAIM)

  function scriptOf(job: Job, mill: Mill, run: number): Script {
    return {
      mill,
      lock: job.kind.name,
      send: (name) => void job.sent.push(name),
      outage: async () => (run === 1 ? begin.enter(job.kind.name) : undefined),
      async work(signal) {
        const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve))
        const isObeyed = job.reaction !== 'finishes'
        if (run === 1 && !(isObeyed && signal.aborted))
          await Promise.race([end.enter(job.kind.name), ...(isObeyed ? [aborted] : [])])
        if (job.reaction === 'throws') signal.throwIfAborted()
        if (!isObeyed || !signal.aborted) job.sent.push('last')
      },
      async book(tx, lock) {
        job.hasBegunWithoutLock ||= lock.aborted
        await tx.query(`insert into ${admin.schema}.effects values ($1)`, [job.kind.name])
      },
    }
  }

  async function startWorker(mill: Mill) {
    const worker = mill.worker({ concurrency: 2 * jobs.length, ahead: 0 }).handle(child, () => {})
    for (const job of jobs) {
      if (job.write === MANUAL_CLAIM) continue
      const program = PROGRAMS[job.write]
      const call = (run: Parameters<typeof program>[0]) =>
        program(run, scriptOf(job, mill, run.number)).then(() => {})
      if (job.write !== 'outcome of a batch') worker.handle(job.kind, (_, run) => call(run))
      else worker.handleMany(job.kind, (batch) => batch.map(({ run }) => call(run)), { size: 2 })
    }
    await worker.start()
    return worker
  }

  async function claimManually(mill: Mill): Promise<void> {
    if (manualJobs.length === 0) return
    const kinds = manualJobs.map(({ kind }) => kind)
    for (const handle of await mill.claim({ kinds, limit: kinds.length })) {
      manualJobs.find(({ kind }) => kind.name === handle.kind)?.sent.push('first')
      // If it cannot be written, the lease expires.
      void begin.enter(handle.kind).then(() => handle.complete().catch(() => {}))
    }
  }

  async function pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      admin.clock.advance(1_000)
      db.clock.advance(1_000)
      await db.idle()
    }
  }

  async function liveIds(): Promise<readonly string[]> {
    const { rows } = await admin.sql.query(
      'select job_id from ready union select job_id from leases',
    )
    return rows.map(({ job_id }) => job_id)
  }

  async function effects(name: string): Promise<number> {
    return (await admin.sql.query('select from effects where name = $1', [name])).rowCount ?? 0
  }

  const jobsById = new Map<string, Job>()
  for (const job of jobs) jobsById.set((await admin.mill.enqueue(job.kind)).id, job)
  const worker = await startWorker(db.mill)
  await claimManually(db.mill)
  const stop = new AbortController()
  const consuming = db.mill.consume(
    events,
    { as: 'reader', lease: LEASE, signal: stop.signal },
    async (_, tx) => void (await tx.query(`insert into ${admin.schema}.effects values ('event')`)),
  )
  await until(() => begin.now === jobs.length)
  if (outage.workers !== 'alone')
    await startWorker(outage.workers === 'beside a healthy worker' ? admin.mill : db.mill)
  await pass(WARM_UP_SECONDS)

  if (outage.state !== undefined) await db.fail(outage.state)
  begin.open()
  await admin.mill.publish(events, 1)
  await db.idle()
  await pass(LENGTHS[outage.exceeds])
  const liveAtRepair = await liveIds()
  const warningsAtRepair = [...db.warnings]
  await db.repair()
  end.open()

  for (let second = 0; second < MAX_RECOVERY_SECONDS; second += 1) {
    await pass(1)
    if (second >= KEPT_OUTCOMES_SECONDS) await claimManually(db.mill)
    if ((await liveIds()).length === 0 && (await effects('event')) > 0) break
  }
  stop.abort()
  await consuming

  const results: Result[] = []
  for (const [id, { kind, ...job }] of jobsById) {
    results.push({
      ...job,
      id,
      state: (await admin.mill.jobs.get(id))?.state,
      journal: await collect(admin.mill.jobs.journal(id)),
      bookings: await effects(kind.name),
      wasLiveAtRepair: liveAtRepair.includes(id),
    })
  }
  const { warnings } = db
  return {
    results,
    warnings,
    warningsAtRepair,
    worker: worker.id,
    consumed: await effects('event'),
  }
}
