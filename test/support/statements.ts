import { setTimeout as pause } from 'node:timers/promises'
import type { ChannelListener } from 'node:diagnostics_channel'
import { statementChannel } from '../../src/core/contracts/telemetry.ts'
import { definedStatements } from '../../src/database/statement.ts'
import { until } from './until.ts'

/** The statements of one client, in the order they were sent, as it publishes them itself. */
export interface Statements extends Disposable {
  readonly names: readonly string[]
  /** Throws for an unknown name, whose count would pass every upper bound. */
  count(name: string): number
  /** Resolves when no statement is in flight and none was sent for a while, so all workers of the client sleep. */
  quiet(ms?: number): Promise<void>
  /** Like `quiet`, for a test that blocks a statement: it does not wait for responses. */
  stalled(ms?: number): Promise<void>
}

export function watchStatements(schema: string, lane?: string): Statements {
  const names: string[] = []
  const inFlight = new Set<unknown>()
  const onStart: ChannelListener = (context) => {
    if (!isStatementOf(context, schema) || (lane !== undefined && context.lane !== lane)) return
    names.push(context.statement)
    inFlight.add(context)
  }
  const onEnd: ChannelListener = (context) => void inFlight.delete(context)
  statementChannel.start.subscribe(onStart)
  statementChannel.asyncEnd.subscribe(onEnd)
  return {
    names,
    count(name) {
      if (!definedStatements().some((each) => each.name === name))
        throw new Error(`there is no statement "${name}"`)
      return names.filter((each) => each === name).length
    },
    async quiet(ms = 200) {
      for (let seen = -1; seen !== names.length; await pause(ms)) {
        await until(() => inFlight.size === 0, { every: 1 })
        seen = names.length
      }
    },
    async stalled(ms = 200) {
      for (let seen = -1; seen !== names.length;) {
        seen = names.length
        await pause(ms)
      }
    },
    [Symbol.dispose]() {
      statementChannel.start.unsubscribe(onStart)
      statementChannel.asyncEnd.unsubscribe(onEnd)
    },
  }
}

interface StatementOf {
  readonly origin: { readonly schema: string }
  readonly statement: string
  readonly lane: string
}

function isStatementOf(context: unknown, schema: string): context is StatementOf {
  if (typeof context !== 'object' || context === null || !('origin' in context)) return false
  const { origin } = context
  return typeof origin === 'object' && origin !== null && Reflect.get(origin, 'schema') === schema
}
