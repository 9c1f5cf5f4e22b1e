import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, defineStream, open, typed } from 'millrace'
import { collect } from '../../support/collect.ts'
import { startProcess } from '../process.ts'
import { logFailure } from './attempt.ts'
import type { Application } from './attempt.ts'
import { changeMembers } from './changing-members.ts'
import { CLIENT_OPTIONS } from './clients.ts'
import type { Combination } from './dimensions.ts'
import { kindOf, LEASE_MS, RETRIES } from './kinds.ts'
import type { Trial } from './kinds.ts'
import { now } from './log.ts'
import type { Member } from './members.ts'
import { endSchedules } from './ending-schedules.ts'
import { sendMixedMessages } from './messages.ts'
import type { Operator } from './operator.ts'
import { bookOrders } from './orders.ts'
import { readEffects } from './receipts.ts'
import { competeForSlot, overtakeSlotHolder, stopWaitingJobs } from './shared-quota.ts'
import { reviseApproval } from './revised-approval.ts'

export function runSideWork(operator: Operator): Promise<void> {
  const { trial, member, outages, log } = operator
  const until: Operator['until'] = async (condition, everyMs) => {
    await operator.until(condition, everyMs)
    log.emit({ what: 'progressed' })
  }
  const work = (): Promise<void> => SIDE_WORK[trial.beside]({ ...operator, until })
  // The others measure one session or one worker, so they cannot continue after a crash.
  const survives =
    member.loses === 'nothing' ||
    ['none', 'schedule', 'ending-schedules', 'stream'].includes(trial.beside)
  return survives ? work() : outages.whileUp(work)
}

/** What the application does beside the jobs of a trial. Each logs what it has observed. */
const SIDE_WORK: Record<Combination['beside'], (operator: Operator) => Promise<void>> = {
  none: () => Promise.resolve(),
  'waiting-batch': stopWaitingJobs,
  'shared-slot': competeForSlot,
  'overtaken-holder': overtakeSlotHolder,
  'changing-members': (operator) =>
    changeMembers(operator, uniqueName(operator.member, operator.trial)),
  'mixed-messages': sendMixedMessages,
  'nested-orders': (operator) => bookOrders(operator, uniqueName(operator.member, operator.trial)),

  async schedule({ mill, trial, log, until, calls }) {
    const kind = defineJob('tick', { queue: 'ticks' })
    const read = () => calls.retry(() => collect(mill.jobs.list({ schedule: trial.name })))
    const register = (startAt: Date) =>
      calls.retry(() =>
        mill.schedule(trial.name, { kind, every: '1s', catchUp: { all: 1_000 }, startAt }),
      )
    const startAt = new Date(Date.now() + 1_500)
    await register(startAt)
    await until(async () => {
      const { length } = await read()
      // After the first job, a replica that boots with another start must change nothing.
      await register(new Date(startAt.getTime() + (length === 0 ? 0 : (length + 3) * 1_000)))
      return log.has('drained') && length > 1
    }, 300)
    await calls.retry(() => mill.schedules.pause(trial.name))
    const times = (await read()).map((job) => Number(job.schedule?.boundary))
    log.emit({ what: 'fired', startAt: startAt.getTime(), times })
  },

  'ending-schedules': endSchedules,

  async stream({ mill, pool, member, trial, log, until, calls, effectCalls }) {
    let published = 0
    await until(async () => {
      published += 1
      await calls.once(() => mill.publish(streamOf(trial), published))
      return log.has('drained')
    }, 700)
    const read = () => effectCalls.retry(() => readEffects(pool, uniqueName(member, trial)))
    await until(async () => (await read()).includes(published), 300)
    log.emit({ what: 'consumed', published, events: await read() })
  },

  async 'many-keys'({ mill, pool, trial, log }) {
    const kind = kindOf({ ...trial, name: `${trial.name}-import` })
    const client = await pool.connect()
    try {
      await client.query('begin')
      for (let page = 0; page < 12; page += 1) {
        const inputs = Array.from({ length: 250 }, (_, at) => ({
          key: `${page} ${at}`,
          revisions: [1],
        }))
        await mill.in(client).enqueueMany(kind, inputs)
      }
      const { rows } = await client.query('select from pg_locks where pid = pg_backend_pid()')
      log.emit({ what: 'imported', locks: rows.length })
    } finally {
      client.release(true)
    }
  },

  /** Two clients claim at the same moment, which the few jobs of a trial rarely make workers do. */
  async 'racing-claims'({ mill, pool, member, trial, log }) {
    const queue = `${trial.name}-race`
    const kind = defineJob(queue, { queue, lease: '10m' })
    const rounds = Array.from({ length: 30 }, () => undefined)
    await mill.queues.limit(queue, { concurrency: 1 })
    await mill.enqueueMany(kind, rounds)
    // A pool does not lead to the nodes.
    const database = member.isDistributed ? member.url : pool
    await using one = await open(database, { schema: member.schema, logger: false })
    await using other = await open(database, { schema: member.schema, logger: false })
    for (const _ of rounds) {
      const claims = await Promise.all([one, other].map((each) => each.claim({ kinds: [kind] })))
      log.emit({ what: 'claimed', jobs: claims.flat().length })
      await Promise.all(claims.flat().map((job) => job.complete()))
    }
  },

  /** The producer stops right after a commit. The worker is idle, and polls only every 30 seconds. */
  async 'killed-producers'({ pool, member, trial, log, until }) {
    const schema = uniqueName(member, trial)
    const listenUrl = trial.listenUrl === 'set' ? pool : undefined
    await using mill = await open(pool, { schema, listenUrl, migrate: 'auto', logger: false })
    const started = new Set<string>()
    const last = defineJob('last', { input: typed<string>() })
    await mill
      .worker()
      .handle(last, (signal) => void started.add(signal))
      .start()
    for (const signal of ['SIGKILL', 'SIGSTOP']) {
      const options = { ...CLIENT_OPTIONS[trial.client], schema }
      const settings = { url: String(pool.options.connectionString), log: '', options, signal }
      const producer = await startProcess('combined/producer-process.ts', settings)
      try {
        const end = now() + 15_000
        await until(() => started.has(signal) || now() > end)
        log.emit({ what: 'producer-lost', signal, hasStarted: started.has(signal) })
      } finally {
        await producer.kill()
      }
    }
  },

  /** The workers of a trial have too many slots to prefetch. These two have one each, and the trial stalls unless they do. */
  async 'serial-keys'({ mill, pool, member, trial, log, until }) {
    const queue = `${trial.name}-keys`
    const kind = defineJob(queue, {
      input: typed<number>(),
      queue,
      group: String,
      limits: { perGroup: { concurrency: 1 } },
    })
    const keys = Array.from({ length: 120 }, (_, index) => index % 40)
    const sharedClaims = `select from ${member.schema}.leases where kind = $1 group by worker, claim having count(*) > 1`
    const running: number[] = []
    let [peak, pending, hasPrefetched] = [0, 0, false]
    async function work(key: number): Promise<void> {
      running.push(key)
      peak = Math.max(peak, running.filter((each) => each === key).length)
      await pause(2)
      running.splice(running.indexOf(key), 1)
      pending -= 1
    }
    await using one = mill.worker({ concurrency: 1 }).handle(kind, work)
    await using other = mill.worker({ concurrency: 1 }).handle(kind, work)
    await Promise.all([one.start(), other.start()])
    await until(async () => {
      pending += keys.length
      await mill.enqueueMany(kind, keys)
      await until(async () => {
        hasPrefetched ||= (await pool.query(sharedClaims, [queue])).rowCount !== 0
        // Returns its prefetched jobs.
        if (hasPrefetched) await one.stop()
        return pending <= 0
      }, 10)
      return hasPrefetched
    })
    log.emit({ what: 'claimed', jobs: peak })
  },

  'revised-approval': (operator) =>
    reviseApproval(operator, uniqueName(operator.member, operator.trial)),

  /** Counts what a kill would repeat while a worker cannot record outcomes. */
  async backlog({ pool, member, trial, log, until }) {
    const [schema, concurrency] = [uniqueName(member, trial), 3]
    await using mill = await open(pool, { schema, migrate: 'auto', logger: false })
    const kind = defineJob('backlog', { retry: RETRIES[trial.retry] })
    await mill.enqueueMany(
      kind,
      Array.from({ length: 150 }, () => undefined),
    )
    const client = await pool.connect()
    let started = 0
    let blocking: Promise<unknown> | undefined
    try {
      const worker = mill.worker({ concurrency, ahead: 0 }).handle(kind, async () => {
        // The lock that REINDEX takes.
        await (blocking ??= client.query(`begin; lock ${schema}.finished in share mode`))
        started += 1
      })
      await worker.start()
      await until(() => started > 0)
      await pause(3_000)
      log.emit({ what: 'unrecorded', jobs: started, concurrency })
    } finally {
      client.release(true)
    }
  },
}

/** The workers' part of `stream`. A consumer that fails is restarted, as an application would. */
export async function consume(application: Application, signal: AbortSignal): Promise<void> {
  const { member, trial, log } = application
  const mill = await application.mill
  const done = new AbortController()
  await log.waitFor('enqueued')
  void log.waitFor('consumed').then(() => done.abort())
  const options = { as: 'totals', lease: LEASE_MS, signal: AbortSignal.any([signal, done.signal]) }
  while (!options.signal.aborted) {
    await mill
      .consume(streamOf(trial), options, async (events, tx) => {
        for (const { data } of events) {
          await tx.query('insert into effects values ($1, $2)', [uniqueName(member, trial), data])
        }
      })
      .catch((error: unknown) => {
        if (!options.signal.aborted) logFailure(application, 'consume', error)
        return pause(200)
      })
  }
}

/** Waves may share a database. */
function uniqueName({ schema }: Member, { name }: Trial): string {
  return `${schema}_${name.replace('-', '_')}`
}

function streamOf({ name }: Trial) {
  return defineStream(name, { data: typed<number>() })
}
