import type { JobRecord } from 'millrace'
import { collect } from '../../support/collect.ts'
import { entryOf, isRejection } from './history.ts'
import { computedOptions, INPUT, SUBJECT, timeoutOf } from './kinds.ts'
import { now, only } from './log.ts'
import type { Operator } from './operator.ts'

const ADD_JOB = `add_job($1, $2::jsonb, queue => $1, group_name => $3, cost => $4, dedup_key => $5,
  on_duplicate => $6, options => $7::jsonb) as id`

/** The key of `invalid-ahead`. On the subject's key, the job could absorb the call that the event needs. */
const MIXED = 'mixed'
const POLL_MS = 400

/** Another service passes `"1"` for `1`. Only the worker validates the input of `add_job`. */
export async function addInvalidJob(operator: Operator): Promise<string> {
  const { trial, mill, pool, member, log, calls, until } = operator
  const key = trial.input === 'invalid-ahead' ? MIXED : SUBJECT
  const { group, cost, dedup } = computedOptions(trial, { key, revisions: [1] })
  const values = [
    trial.name,
    { key, revisions: ['1'] },
    group,
    cost,
    trial.handler === 'outbox' ? key : dedup,
    ['merge', 'merging-rerun'].includes(trial.dedup) ? 'independent' : undefined,
    trial.timeout === 'set' ? { timeout: timeoutOf(trial, key) } : {},
  ]
  await until(async () => (await mill.kinds.get(trial.name)) !== null)
  const since = now()
  const { rows } = await calls.once(() =>
    pool.query<{ id: string }>(`select ${member.schema}.${ADD_JOB}`, values),
  )
  const job = String(rows[0]?.id)
  log.emit({ what: 'enqueued-invalid', job, key, since })
  return job
}

/**
 * The invalid job would wait for a week. Unless a call replaces its input, the operator cancels it
 * when all others have ended, or as soon as it blocks one.
 */
export async function superviseInvalidJob(operator: Operator): Promise<void> {
  const { trial, mill, log, calls, until } = operator
  if (trial.input === 'valid') return
  const job = await untilAdded(operator)
  await until(async () => {
    const journal = await collect(mill.jobs.journal(job))
    return journal.map(entryOf).some(isRejection) || !isWaitingInvalid(await mill.jobs.get(job))
  }, POLL_MS)
  if (trial.input === 'invalid-ahead') await operator.call(MIXED)
  await until(() => isWaitOver(operator, job), POLL_MS)
  if (!isWaitingInvalid(await calls.retry(() => mill.jobs.get(job)))) return
  log.emit({ what: 'cancelling', job })
  await calls.retry(() => mill.jobs.cancel(job))
}

async function untilAdded({ log, until }: Operator): Promise<string> {
  await until(() => log.has('enqueued-invalid'))
  return String(only(log.facts(), 'enqueued-invalid')[0]?.job)
}

async function isWaitOver(operator: Operator, job: string): Promise<boolean> {
  const { trial, mill, log } = operator
  const isEventOver = log.has('event-over')
  const live = await collect(mill.jobs.list({ kind: trial.name, state: ['pending', 'running'] }))
  const invalid = live.find(({ id }) => id === job) ?? (await mill.jobs.get(job))
  if (invalid === null || !isWaitingInvalid(invalid)) return true
  const others = live.filter(({ id }) => id !== job)
  if (others.length === 0) return isEventOver
  if ([invalid, ...others].some(({ state }) => state === 'running')) return false
  for (const { id } of others) {
    const holds = await heldResource(operator, id, job)
    // While a worker reads the input again, the job rightly has a slot and its key.
    if (holds === undefined || (await mill.jobs.get(job))?.run !== invalid.run) continue
    log.emit({ what: 'blocked', job: id, holds })
    return true
  }
  return false
}

/** What the job needs and the holder has, according to `jobs.explain`. */
async function heldResource({ mill }: Operator, job: string, holder: string) {
  for (const reason of (await mill.jobs.explain(job)).reasons) {
    if (reason.code === 'key-held' && reason.by === holder) return 'key'
    if (reason.code === 'queue-at-cap' && reason.limit?.heldBy?.includes(holder)) return 'slot'
  }
  return undefined
}

function isWaitingInvalid(job: JobRecord | null): boolean {
  const isLive = job?.state === 'pending' || job?.state === 'running'
  return isLive && !INPUT.safeParse(job.input).success
}
