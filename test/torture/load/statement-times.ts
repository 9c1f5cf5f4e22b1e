import { subscribe, unsubscribe } from 'node:diagnostics_channel'

/** One statement as this process saw it: from being sent to its rows. */
export interface StatementTime {
  readonly statement: string
  readonly ms: number
  readonly rows: number
}

/**
 * Listens to the statements that the clients of this process send on one lane, as any tracer would.
 * `schema` selects one client.
 */
export function statementTimes(
  filter: { readonly lane: string; readonly schema?: string },
  onStatement: (time: StatementTime) => void,
): () => void {
  const startTimes = new WeakMap<object, number>()

  function isSelected(message: unknown): message is Message {
    if (!isMessage(message) || message.lane !== filter.lane) return false
    return filter.schema === undefined || message.origin.schema === filter.schema
  }

  function onStart(message: unknown): void {
    if (isSelected(message)) startTimes.set(message, performance.now())
  }

  function onEnd(message: unknown): void {
    if (!isSelected(message)) return
    const { statement, result } = message
    const began = startTimes.get(message)
    if (began === undefined || !Array.isArray(result)) return
    onStatement({ statement, ms: performance.now() - began, rows: rowsIn(result) })
  }

  subscribe(START, onStart)
  subscribe(END, onEnd)
  return () => {
    unsubscribe(START, onStart)
    unsubscribe(END, onEnd)
  }
}

/** A claim returns one row, with the ids of its jobs in one string. */
function rowsIn(result: readonly unknown[]): number {
  const [first] = result
  if (typeof first !== 'object' || first === null || !('ids' in first)) return result.length
  return typeof first.ids === 'string' ? first.ids.split(',').length : 0
}

const START = 'tracing:millrace:statement:start'
const END = 'tracing:millrace:statement:asyncEnd'

interface Message {
  readonly origin: { readonly schema: string }
  readonly statement: string
  readonly lane: string
  readonly result?: unknown
}

function isMessage(message: unknown): message is Message {
  return typeof message === 'object' && message !== null && 'lane' in message && 'origin' in message
}
