import { AsyncResource } from 'node:async_hooks'
import { setTimeout as pause } from 'node:timers/promises'
import { CallFailedError, GiveUp, StepFailedError } from 'millrace'
import type { Lock, StepContext } from 'millrace'
import type { Attempt, Query, RunningApplication, Work } from './attempt.ts'
import { EVENTS } from './events.ts'
import { gatherChildren } from './gather.ts'
import {
  BACKOFF_MS,
  child,
  eventItem,
  followUp,
  followUpItems,
  gathers,
  groupOf,
  hasAtMostOnceStep,
  hasPatch,
  isRetriedById,
  LAST_ITEM,
  LEASE_MS,
  SUBJECT,
  transactionItem,
} from './kinds.ts'
import type { TrialKind } from './kinds.ts'
import { applyPatch, requestPatch } from './patches.ts'
import { checkReceipts } from './receipts.ts'
import { childKeyOf, provokeRefusal } from './refusals.ts'
import { receiveNotes, receiveVotes } from './signals.ts'

export const EFFECTS_TABLE = 'create table effects (job text, run int, position serial)'

type Outcome = 'done' | 'pause' | 'restart'
type Hit = (query?: Query) => Promise<void> | void

/**
 * The handler of every generated kind. It works through four items. The first run ends before item
 * 1, a refusal and a workflow's wait come before item 2, and item 3 has the lock, the transaction and
 * the event. With `hit=first`, item 0 has those, and the first run ends before it.
 */
export async function handle(application: RunningApplication, work: Work): Promise<Outcome> {
  const { id, number, input, signal, state, batch } = work
  const emit: Attempt['emit'] = (fact) => application.log.emit({ job: id, run: number, ...fact })
  // The first call of a patch must come before any read of the carry.
  const patch = requestPatch(application, work)
  emit({ what: 'started', ...input, item: state.carry.item, batch, inputId: work.run?.inputId })
  const { queue, group, deadline, failures, failureLimit } = work.options
  // The default of 12 hours must not pass for a declared timeout.
  const hasTimeout = Number(deadline ?? Infinity) < Date.now() + 6 * 3_600_000
  emit({ what: 'options', queue, group, failures, failureLimit, hasTimeout })
  const onAbort = (): void => emit({ what: 'aborted', ...describe(signal.reason) })
  if (signal.aborted) onAbort()
  signal.addEventListener('abort', onAbort)
  try {
    const outcome = await workThroughItems({ ...application, ...work, patch, emit })
    emit(outcome === 'done' ? { what: 'returned' } : { what: 'pausing', item: state.carry.item })
    return outcome
  } catch (error) {
    emit({ what: 'threw', ...describe(error) })
    throw error
  }
}

async function workThroughItems(attempt: Attempt): Promise<Outcome> {
  const { trial, state, emit } = attempt
  void checkReceipts(attempt)
  if (hasPatch(trial)) await applyPatch(attempt)
  if (trial.followUps === 'per-attempt') {
    await enqueueFollowUp(attempt, 'attempt', Date.now())
    if (trial.carry !== 'none') state.carry.attempts += 1
  }
  for (let { item } = state.carry; item <= LAST_ITEM; item += 1) {
    if (item === Math.min(1, eventItem(trial)) && attempt.number === 1) {
      if (trial.firstRun === 'pause') return 'pause'
      await EVENTS[trial.firstRun].inHandler?.(attempt)
    }
    if (item === 2 && trial.refusal !== 'none') await provokeRefusal(attempt)
    if (item === 2) await waitInWorkflow(attempt)
    const isHit = item === eventItem(trial) && isSubject(attempt)
    if (isHit && (trial.event === 'pause' || trial.event === 'restart')) {
      await untilProceed(attempt)
      emit({ what: 'exposed' })
      if (trial.event === 'restart') emit({ what: 'restarting' })
      return trial.event
    }
    if (followUpItems(trial).includes(item))
      await enqueueFollowUp(attempt, `item ${item}`, Math.random())
    if (item === LAST_ITEM) await delayLaterJob(attempt)
    if (item === eventItem(trial)) await doEventItem(attempt, item, isHit)
    else await commitItem(attempt, item, () => doItem(attempt, item, () => pause(5)))
    advance(attempt, item)
    if (trial.carry === 'checkpoint' && item < LAST_ITEM) await checkpoint(attempt, item + 1)
  }
  if (trial.ending === 'receive') await receiveNotes(attempt)
  return 'done'
}

async function checkpoint({ run, emit }: Attempt, item: number): Promise<void> {
  try {
    await run?.checkpoint()
  } catch (error) {
    emit({ what: 'rejected', call: 'checkpoint' })
    throw error
  }
  emit({ what: 'checkpointed', item })
}

function isSubject({ trial, input, log }: Attempt): boolean {
  // No fault can hit the old release, which runs in the operator's process.
  if (trial.isOld || input.key !== SUBJECT || !input.revisions.includes(1)) return false
  return EVENTS[trial.event].repeats === true || !log.has('exposed')
}

async function untilProceed({ emit, log }: Attempt): Promise<void> {
  emit({ what: 'ready' })
  await log.waitFor('proceed')
}

/** A later job of the key is still running when the first one comes back. */
async function delayLaterJob({ trial, input, log, batch }: Attempt): Promise<void> {
  if (input.key !== SUBJECT || input.revisions.includes(1) || log.has('drained')) return
  if (isRetriedById(trial) && batch === undefined) await log.waitFor('event-over')
  await pause(BACKOFF_MS * 1.5)
}

async function doEventItem(attempt: Attempt, item: number, isHit: boolean): Promise<void> {
  const { trial, emit } = attempt
  const event = EVENTS[trial.event]
  const hit: Hit = async (query) => {
    emit({ what: 'exposed' })
    await event.inHandler?.(attempt, query)
    emit({ what: 'survived' })
  }
  const isEarly = event.isBeforeItem?.(trial) === true
  if (isHit) await untilProceed(attempt)
  if (isHit && isEarly) await hit()
  const body: Hit = (query) =>
    doItem(attempt, item, async () => {
      await (isHit && !isEarly ? hit(query) : pause(20))
      if (trial.lock === 'inner') await withLock(attempt, () => pause(20))
    })
  const locked = async (fn: Hit): Promise<void> =>
    trial.lock === 'outer' ? withLock(attempt, fn) : fn()

  if (trial.workflow === 'none') await locked(() => commitItem(attempt, item, body))
  // A workflow method must not be called under a lock.
  else await commitItem(attempt, item, (query) => locked(() => body(query)))
}

function commitItem(attempt: Attempt, item: number, body: Hit): Promise<void> {
  const { trial } = attempt
  return trial.transaction !== 'none' && item === transactionItem(trial)
    ? inTransaction(attempt, item, body)
    : inStep(attempt, item, async () => body())
}

const outsideRuns = new AsyncResource('limiter')
const currentSteps = new WeakMap<Attempt, { item: number; emit: StepContext<TrialKind>['emit'] }>()

async function doItem(attempt: Attempt, item: number, fn: () => Promise<void>): Promise<void> {
  const { trial, run, input, emit } = attempt
  const step = currentSteps.get(attempt)
  function show(text: string): void {
    const chunk = { text, revision: Math.max(...input.revisions) }
    if (trial.output === 'own' && step?.item === item)
      outsideRuns.runInAsyncScope(() => step.emit(chunk))
    else if (trial.output !== 'none') run?.emit(chunk)
  }
  emit({ what: 'working', item })
  try {
    show(`<${item}`)
    await fn()
    show(`${item}>`)
  } finally {
    emit({ what: 'worked', item })
  }
}

function advance({ trial, state }: Attempt, item: number): void {
  if (trial.carry !== 'none') state.carry.item = item + 1
}

async function enqueueFollowUp(attempt: Attempt, label: string, at: number): Promise<void> {
  const revision = Math.max(...attempt.input.revisions)
  const input = { trial: attempt.trial.name, job: attempt.id, revision, label, at }
  await attempt.run?.enqueue(followUp, input, { name: label })
  attempt.emit({ what: 'followed-up', label })
}

async function inStep(attempt: Attempt, item: number, fn: () => Promise<void>): Promise<void> {
  if (attempt.trial.workflow === 'none') return fn()
  const atMostOnce = hasAtMostOnceStep(attempt.trial) && item === eventItem(attempt.trial)
  const isReplaced = atMostOnce && (await attempt.patch) === true
  const isRenamed = attempt.trial.steps === 'renamed' && attempt.number % 2 === 0
  const name = isRenamed || isReplaced ? `part ${item}` : `item ${item}`
  const renamedFrom = isRenamed ? `item ${item}` : undefined
  try {
    await attempt.run?.step(
      name,
      (_key, { emit }) => {
        currentSteps.set(attempt, { item, emit })
        return logErrors(attempt, fn)
      },
      { atMostOnce, renamedFrom },
    )
  } catch (error) {
    if (!atMostOnce || !(error instanceof StepFailedError)) throw error
    attempt.emit({ what: 'step-failed' })
  }
  attempt.emit({ what: 'step-recorded', item })
}

const lockSignals = new WeakMap<Attempt, AbortSignal>()

async function inTransaction(attempt: Attempt, item: number, body: Hit): Promise<void> {
  const { trial, run, pool, emit } = attempt
  const hasLock = (): boolean => lockSignals.get(attempt)?.aborted === false
  async function write(tx: { query: Query }): Promise<number> {
    emit({ what: 'tx-began', hasLock: hasLock() })
    await logErrors(attempt, async () => {
      await tx.query('insert into effects values ($1, $2)', [attempt.id, attempt.number])
      // If a rollback kept this change, the next run would skip the effect.
      advance(attempt, item)
      await body((text) => tx.query(text))
    }).finally(() => emit({ what: 'tx-ending' }))
    return attempt.number
  }
  const isOwn = trial.transaction === 'worker'
  emit({ what: 'tx-requested', hasLock: hasLock() })
  if (trial.workflow === 'none') {
    await (isOwn ? run?.transaction(write) : run?.transaction(pool, write))
  } else {
    const name = `write ${item}`
    await (isOwn ? run?.transaction(name, write) : run?.transaction(name, pool, write))
    emit({ what: 'step-recorded', item })
  }
}

async function withLock(attempt: Attempt, fn: Hit): Promise<void> {
  const { mill, trial, emit } = attempt
  let hasThrown = false
  async function hold(lock: Lock): Promise<void> {
    const token = Number(lock.token)
    lockSignals.set(attempt, lock.signal)
    emit({ what: 'locked', token })
    try {
      await fn()
    } catch (error) {
      hasThrown = true
      throw error
    } finally {
      lockSignals.delete(attempt)
      emit({ what: 'unlocking', token })
    }
  }
  emit({ what: 'locking' })
  try {
    await (await mill).withLock(trial.name, { ttl: LEASE_MS }, hold)
  } catch (error) {
    if (!hasThrown) emit({ what: 'rejected', call: 'withLock' })
    throw error
  }
}

async function waitInWorkflow(attempt: Attempt): Promise<void> {
  const { trial, run, input, emit } = attempt
  if (run === undefined || trial.workflow === 'none' || trial.workflow === 'steps') return
  const { keyed, ...keyOption } = childKeyOf(attempt)
  const inputOf = (fails: boolean) => ({
    trial: trial.name,
    fails,
    emits: trial.output !== 'none',
    ...keyed,
  })
  // The children compete for the slot that their parent keeps.
  const group = { passed: groupOf(trial, input), inherited: undefined, null: null }[
    trial.childGroup
  ]
  const options = {
    ...keyOption,
    ...(trial.quota === 'counts-jobs' && { queue: trial.name, group }),
  }
  emit({ what: 'waiting' })
  if (trial.workflow === 'sleep') await run.sleep('sleep', 200)
  else if (trial.workflow === 'signals') await receiveVotes(run)
  else if (gathers(trial)) await gatherChildren(attempt, options)
  else if (trial.workflow === 'counted-children') {
    await run.callMany(child, [inputOf(true), inputOf(false)], { ...options, settled: true })
  } else if (trial.workflow === 'thrown-children') {
    await run.callMany(child, [inputOf(true), inputOf(false)], options).catch((error: unknown) => {
      if (!(error instanceof GiveUp)) throw error
      emit({ what: 'caught' })
    })
  } else {
    try {
      await run.call(child, inputOf(trial.workflow === 'caught-child'), options)
    } catch (error) {
      if (!(error instanceof CallFailedError)) throw error
      emit({ what: 'caught' })
    }
  }
  emit({ what: 'waited' })
}

/** The handler does not see the error of a step, because the worker abandons it. */
async function logErrors({ emit }: Attempt, fn: () => Promise<void>): Promise<void> {
  try {
    await fn()
  } catch (error) {
    emit({ what: 'threw', ...describe(error) })
    throw error
  }
}

function describe(error: unknown): { error: string; message: string } {
  const { name, message } = error instanceof Error ? error : new Error(String(error))
  return { error: name, message: message.slice(0, 160) }
}
