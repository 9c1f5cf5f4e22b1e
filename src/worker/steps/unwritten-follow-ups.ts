import { asRefusal } from '../../core/refusal.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import type { StepLog } from './step-log.ts'
import type { WorkflowHost } from './workflow-host.ts'
import type { CallIdentity } from '../follow-ups/call-identity.ts'
import { identify } from '../follow-ups/follow-ups.ts'
import { withoutWritten } from '../follow-ups/repeated-calls.ts'

/**
 * Refuses a run that waits while a follow-up is unwritten. Its job would start after the wait, and only the handler's
 * author knows whether that is meant (ADR 43).
 */
export class UnwrittenFollowUps {
  readonly #host: WorkflowHost
  readonly #log: StepLog
  #written: Promise<readonly CallIdentity[]> | undefined
  #checkedCount = 0

  constructor(host: WorkflowHost, log: StepLog) {
    this.#host = host
    this.#log = log
  }

  /** False: the run has no follow-ups, or they are known to be written. */
  get needsCheck(): boolean {
    return this.#host.followUps().length > this.#checkedCount
  }

  /** Rejects with the refusal, unless a pause has written each follow-up so far. The log must be loaded. */
  async assertNone(wait: string): Promise<void> {
    const host = this.#host
    const calls = [...host.followUps()]
    await Promise.allSettled(calls.map(({ validated }) => validated))
    if (this.#log.hasFollowUps) this.#written ??= host.services.steps.writtenFollowUps(host)
    const written = (await this.#written) ?? []
    const [call] = withoutWritten(identify(calls), written, this.#log).calls
    if (call !== undefined) throw beforeWaitError(call, wait)
    this.#checkedCount = calls.length
  }
}

function beforeWaitError({ kind, name = kind }: CallIdentity, wait: string): Error {
  const rule = `the workflow waits for ${describeValue(wait)} after a run.enqueue() of this kind, whose job is not written until the workflow ends. To start it now, replace the call with run.transaction(${describeValue(name)}, (tx) => tx.enqueue(…)), using this name. To start it at the end, make run.enqueue() the last call of the handler.`
  return asRefusal('follow-up-before-wait', new InvalidOptionError('follow-up', kind, rule))
}
