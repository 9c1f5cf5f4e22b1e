import { plainValue } from '../../core/json-text.ts'
import { sectionOf } from '../../core/run-scope.ts'
import { InvalidOptionError } from '../../errors.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import { encodeInput, parseInput } from '../../jobs/define/input.ts'
import { afterReturn } from '../settle/outcome.ts'
import { mustBeUnsettled } from '../transaction/self-settlement.ts'
import type { SelfSettling } from '../transaction/settle-in-transaction.ts'
import { asFinal, enqueueError } from '../final-errors.ts'
import type { RunParts } from './run-parts.ts'
import { checkedFollowUps } from './run-state.ts'
import type { RunState } from './run-state.ts'
import { withoutCrash } from './run-values.ts'

// The methods with which a handler decides how its run ends.

/** `run.restart`. The end of the run reports an invalid input. */
export function requestRestart(parts: RunParts, state: RunState, input: unknown): void {
  const { settlement, handled, services } = parts
  if (settlement.phase === 'open') throw new InvalidOptionError('restart', 'a call', ONE_OF_BOTH)
  mustBeUnsettled(settlement, 'restart')
  const section = state.workflow === undefined ? null : sectionOf(state.workflow.scope)
  if (section !== null) {
    const rule = `it cannot be called inside ${section}. Return run.restart() from the handler.`
    throw asFinal(new InvalidOptionError('restart', 'a call', rule))
  }
  const definition = definitionOf(handled.kind)
  async function encode(): Promise<string> {
    try {
      const text = encodeInput(definition, input, services.maxPayload)
      await parseInput(definition, plainValue(input))
      return text
    } catch (error) {
      throw enqueueError(error)
    }
  }
  state.restart = withoutCrash(encode())
}

/** `run.transaction` without a name. */
export function transact(
  parts: RunParts,
  state: RunState,
  given: readonly unknown[],
): Promise<unknown> {
  if (state.pausedUntil !== null || state.restart !== undefined) {
    return Promise.reject(new InvalidOptionError('transaction', 'a run that paused', ONE_OF_BOTH))
  }
  if (state.workflow !== undefined) {
    return Promise.reject(asFinal(new InvalidOptionError('transaction', 'no name', NEEDS_NAME)))
  }
  return parts.settlement.begin(async (rollbackSignal) =>
    parts.services.transact(selfSettling(parts, state, rollbackSignal), given),
  )
}

const NEEDS_NAME =
  "without a name it would end the job in the middle of a workflow. Make it a step: run.transaction('a name', fn)."
export const ONE_OF_BOTH = 'a run can pause or use run.transaction(), but not both.'

function selfSettling(parts: RunParts, state: RunState, rollbackSignal: AbortSignal): SelfSettling {
  const { id, run, row, handled, services } = parts
  const definition = definitionOf(handled.kind)
  return {
    id,
    run,
    kind: row.kind,
    leaseMs: row.lease_ms,
    rollbackSignal,
    onSettling: () => {
      parts.settling()
    },
    async settlement(value) {
      const update = afterReturn(parts, services.storedValues.result(definition, value, parts))
      return { update, followUps: await checkedFollowUps(state) }
    },
  }
}
