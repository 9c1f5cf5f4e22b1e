import type { JobRecord } from 'millrace'
import { collect } from '../../support/collect.ts'
import type { Attempt } from './attempt.ts'
import { emptyTransaction, INPUT } from './kinds.ts'
import type { Operator } from './operator.ts'

/** The first job with this key is refused. It waits through the event, which hits another job. */
const REFUSED = 'refused'
const TIMESTAMP = Date.UTC(2030, 0, 1)
const POLL_MS = 200

/** The code is corrected when the operator continues the job. */
function hasMistake({ input, log }: Attempt): boolean {
  return input.key === REFUSED && input.revisions.includes(1) && !log.has('continuing')
}

/** What a call adds to the input of each child, and its option `dedup`. With the mistake, it omits that option. */
export function childKeyOf(attempt: Attempt): {
  keyed?: { key: string; isMistake?: true }
  dedup?: null
} {
  const { childKey, refusal, name: key } = attempt.trial
  if (childKey === 'none') return {}
  if (refusal === 'child' && hasMistake(attempt)) return { keyed: { key, isMistake: true } }
  return { keyed: { key }, dedup: null }
}

/** The handler passes a timestamp as a duration, or is about to call a keyed child. */
export async function provokeRefusal(attempt: Attempt): Promise<void> {
  const { trial, run, mill, emit } = attempt
  if (!hasMistake(attempt)) return
  emit({ what: 'refusing' })
  if (trial.refusal === 'run') run?.pause({ for: TIMESTAMP })
  else if (trial.refusal === 'client')
    await (await mill).enqueue(emptyTransaction, {}, { delay: TIMESTAMP })
}

/** Enqueues the job beside a good one, waits for its refusal, and makes the calls that must not continue it. */
export async function addRefusedJob(operator: Operator): Promise<void> {
  const { trial, log, calls, call, until, hasEnded } = operator
  const [job] = await Promise.all([call(REFUSED), call('good')])
  const isRefused = async (): Promise<boolean> => (await refusedIds(operator)).includes(job)
  // A crash or a timeout can end the job first. The trial is then repeated.
  await until(async () => (await isRefused()) || hasEnded(job), POLL_MS)
  if (!(await calls.retry(isRefused))) return
  if (trial.undo === 'set') await cancelAndUndo(operator, job)
  log.emit({ what: 'refused', job })
  await operator.callTwice(REFUSED)
}

async function cancelAndUndo(operator: Operator, job: string): Promise<void> {
  const { mill, calls } = operator
  await calls.once(() => mill.jobs.cancel(job))
  // The retry of a workflow needs its hook to have ended, and then `force`.
  const record = await calls.retry(() => mill.jobs.get(job))
  if (record?.state === 'cancelled' && record.hook !== undefined)
    await operator.untilEnded({ id: record.hook })
  await calls.once(() => mill.jobs.retry(job, { due: 'as-before', force: true }))
}

/** First waits for all jobs that are not behind its key. So a refusal that stops another job stalls the trial. */
export async function continueRefusedJobs(operator: Operator): Promise<void> {
  const { trial, mill, log, calls, until } = operator
  const hasKeys = trial.handler === 'outbox' || !['none', 'independent'].includes(trial.dedup)
  const isBehindKey = ({ input }: JobRecord): boolean =>
    hasKeys && INPUT.parse(input).key === REFUSED
  await until(async () => {
    const refused = await refusedIds(operator)
    const live = await collect(mill.jobs.list({ kind: trial.name, state: ['pending', 'running'] }))
    return live.every((job) => refused.includes(job.id) || isBehindKey(job))
  }, POLL_MS)
  log.emit({ what: 'continuing' })
  await calls.retry(() =>
    mill.jobs.reschedule({ kind: trial.name, waiting: 'refused' }, { delay: 0 }),
  )
}

async function refusedIds({ mill, trial }: Operator): Promise<readonly string[]> {
  const jobs = await collect(mill.jobs.list({ kind: trial.name, waiting: 'refused' }))
  return jobs.map(({ id }) => id)
}
