import { setTimeout as pause } from 'node:timers/promises'
import type { ChannelListener } from 'node:diagnostics_channel'
import { statementChannel } from '../../src/core/contracts/telemetry.ts'
import { definedStatements } from '../../src/database/statement.ts'

/** The statements of one client, in the order they were sent, as it publishes them itself. */
export interface Statements extends Disposable {
  readonly names: readonly string[]
  /** Throws for an unknown name, whose count would pass every upper bound. */
  count(name: string): number
  /** Resolves when no statement was sent for a while, so all workers of the client sleep. */
  quiet(ms?: number): Promise<void>
}

export function watchStatements(schema: string): Statements {
  const names: string[] = []
  const listener: ChannelListener = (context) => {
    if (isStatementOf(context, schema)) names.push(context.statement)
  }
  statementChannel.start.subscribe(listener)
  return {
    names,
    count(name) {
      if (!definedStatements().some((each) => each.name === name))
        throw new Error(`there is no statement "${name}"`)
      return names.filter((each) => each === name).length
    },
    async quiet(ms = 200) {
      for (let seen = -1; seen !== names.length;) {
        seen = names.length
        await pause(ms)
      }
    },
    [Symbol.dispose]() {
      statementChannel.start.unsubscribe(listener)
    },
  }
}

interface StatementOf {
  readonly origin: { readonly schema: string }
  readonly statement: string
}

function isStatementOf(context: unknown, schema: string): context is StatementOf {
  if (typeof context !== 'object' || context === null || !('origin' in context)) return false
  const { origin } = context
  return typeof origin === 'object' && origin !== null && Reflect.get(origin, 'schema') === schema
}
