import { setTimeout as pause } from 'node:timers/promises'
import type { JobFilter } from 'millrace'
import { collect } from '../../support/collect.ts'
import { EVENTS } from './events.ts'
import { entryOf } from './history.ts'
import type { Evidence, ObservedJob } from './history.ts'
import { addInvalidJob, superviseInvalidJob } from './invalid-input.ts'
import { child, followUp, hook, isUntyped, SUBJECT } from './kinds.ts'
import { only } from './log.ts'
import { skipHaltedKeys } from './messages.ts'
import { applyChange, startOldWorker } from './old-release.ts'
import type { Operator } from './operator.ts'
import { readOutput } from './reader.ts'
import { addRefusedJob, continueRefusedJobs } from './refusals.ts'
import { runSideWork } from './side-work.ts'
import { sendNotes, sendVotes } from './signals.ts'

/** Enqueues the jobs of a trial around its event, and returns what the API says about them. */
export async function runTrial(
  operator: Operator,
  oldJob?: Promise<string>,
): Promise<Omit<Evidence, 'facts'>> {
  const { trial, mill, log, signal, calls, effectCalls } = operator
  const errors: string[] = []
  const driving = drive(operator, oldJob)
  await Promise.all([
    driving,
    skipHaltedKeys(operator, driving),
    sendVotes(operator, driving),
    sendNotes(operator, driving),
    runSideWork(operator),
  ]).catch((error: unknown) => {
    errors.push(signal.aborted ? 'the trial stalled' : `a call threw ${String(error)}`)
  })
  const jobs = await effectCalls.retry(() => observe(operator, { kind: trial.name }))
  const hasChildren = trial.workflow.includes('child')
  const children = hasChildren
    ? await effectCalls.retry(() => observe(operator, childrenOf(operator)))
    : []
  if (errors.length === 0) {
    await Promise.all(jobs.map(({ id }) => readOutput(operator, id)))
    const options = { by: 'operator', descendants: true }
    // A build without the option rejects it, and leaves everything.
    await calls.retry(() => mill.jobs.remove({ kind: trial.name }, options)).catch(() => undefined)
    const left = hasChildren
      ? await calls.retry(() => collect(mill.jobs.list(childrenOf(operator))))
      : []
    log.emit({ what: 'erased', left: left.length })
  }
  return { trial, jobs, children, errors }
}

async function drive(operator: Operator, oldJob?: Promise<string>): Promise<void> {
  const { trial, mill, log } = operator
  // Nothing awaits the first claim of a process, which publishes the kind. Nor does a worker's start
  // wait for a server that is down or slow.
  if ((trial.handler === 'claim' || operator.member.loses !== undefined) && isUntyped(trial)) {
    await operator.until(async () => (await mill.kinds.get(trial.name)) !== null)
  }
  const old = await oldJob
  if (old !== undefined) log.emit({ what: 'deployed' })
  if (trial.input === 'invalid-ahead') await addInvalidJob(operator)
  if (trial.refusal !== 'none') await addRefusedJob(operator)
  const first =
    old === undefined
      ? operator.call(SUBJECT)
      : operator.calls.retry(() => applyChange(operator)).then(() => old)
  const [job] = await Promise.all([first, operator.call('early')])
  // This call can find a job that is claimed, but has not started.
  if (trial.dedup !== 'none') await pause(60).then(() => operator.call('early'))
  await Promise.all([
    driveEvent(operator, job).then(() => log.emit({ what: 'event-over' })),
    superviseInvalidJob(operator),
    readOutput(operator, job),
    readOutput(operator, job, 3),
  ])
  if (trial.refusal !== 'none') await continueRefusedJobs(operator)
  await operator.untilEnded({ kind: trial.name })
  log.emit({ what: 'drained' })
  // The event must have left the key, the limit and the lock usable.
  await operator.call(SUBJECT)
  await operator.untilEnded({ kind: trial.name })
  // A handler that timed out proves an overlap only with its next fact.
  if (['timeout', 'hang'].includes(trial.event) && log.has('exposed')) {
    await operator.until(() => log.has('survived'))
  }
  if (!trial.workflow.includes('child')) return
  await operator.untilEnded(childrenOf(operator))
  const { skipped = 0 } = await operator.calls.once(() =>
    mill.jobs.retry({ ...childrenOf(operator), state: 'dead' }),
  )
  log.emit({ what: 'children-retried', skipped })
  await operator.untilEnded(childrenOf(operator))
  await operator.untilEnded({ kind: hook, input: { kind: trial.name } })
}

async function driveEvent(operator: Operator, job: string): Promise<void> {
  const { trial, mill, log } = operator
  const event = EVENTS[trial.event]
  await untilFact(operator, job, 'ready')
  const stray = trial.change === 'none' ? undefined : await startOldWorker(operator)
  if (trial.input === 'invalid-behind') await addInvalidJob(operator)
  await Promise.all([trial.calls === 'after' || operator.callTwice(SUBJECT), operator.race('late')])
  if (trial.enqueue === 'transaction') await operator.rollBack(SUBJECT)
  // Gives jobs that must wait a chance to start.
  await pause(150)
  // Its runs may wait for the event.
  void stray?.stop()
  log.emit({ what: 'proceed' })
  await untilFact(operator, job, 'exposed')
  const [exposed] = only(log.facts(), 'exposed')
  if (exposed === undefined) return
  await operator.call('concurrent')
  await event.during?.(operator, job)
  await operator.until(
    async () => {
      const record = await mill.jobs.get(job)
      return record?.state !== 'running' || record.run > exposed.run
    },
    event.fault === undefined ? 150 : 500,
  )
  // Gives the invalid job a chance to supersede this one, before a call replaces its input.
  if (trial.input === 'invalid-behind') await pause(100)
  if (trial.calls !== 'before') await operator.callTwice(SUBJECT)
  await event.after?.(operator, job)
}

/** On a slow machine, the job can end before the fact. The trial is then repeated. */
function untilFact(operator: Operator, id: string, what: 'ready' | 'exposed'): Promise<void> {
  let polls = 0
  return operator.until(() => {
    polls += 1
    return operator.log.has(what) || (polls % 25 === 0 && operator.hasEnded(id))
  }, 40)
}

function childrenOf({ trial }: Operator) {
  return { kind: child, input: { trial: trial.name } }
}

async function observe(
  { mill, pool, trial }: Operator,
  filter: JobFilter,
): Promise<readonly ObservedJob[]> {
  const { name } = trial
  const jobs = await collect(mill.jobs.list(filter))
  const [followUps, hooks, effects] = await Promise.all([
    trial.followUps === 'none'
      ? []
      : collect(mill.jobs.list({ kind: followUp, input: { trial: name } })),
    trial.hook === 'none' ? [] : collect(mill.jobs.list({ kind: hook, input: { kind: name } })),
    pool.query<{ job: string; run: number }>('select job, run from effects where job = any ($1)', [
      jobs.map(({ id }) => id),
    ]),
  ])
  return Promise.all(
    jobs.map(async (job) => ({
      id: job.id,
      state: job.state,
      parent: job.parent,
      run: job.run,
      failures: job.failures,
      result: job.state === 'completed' ? job.result : undefined,
      successor: 'supersededBy' in job ? String(job.supersededBy) : undefined,
      journal: (await collect(mill.jobs.journal(job.id))).map(entryOf),
      followUps: followUps.map(({ input }) => input).filter((input) => input.job === job.id),
      hooks: hooks.filter(({ input }) => input.id === job.id).length,
      effects: effects.rows.filter((row) => row.job === job.id).map(({ run }) => run),
    })),
  )
}
