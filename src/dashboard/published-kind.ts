import { contextOf } from '../core/contracts/client-context.ts'
import { JOB_OPTIONS } from '../core/contracts/stored-options.ts'
import { trackChange } from '../core/contracts/unchanged.ts'
import { optionTexts } from '../core/format/option-texts.ts'
import type { OptionTexts } from '../core/format/option-texts.ts'
import { DatabaseError, InvalidOptionError } from '../errors.ts'
import { defineOutbox, typed } from '../index.ts'
import type { EnqueueOptions, EnqueueResult, KindDeclaration, KindRecord, Mill } from '../index.ts'

// How the dashboard and the command line use a kind that they know only from its declaration.

const INSUFFICIENT_PRIVILEGE = '42501'

/** Null if the database role may not read it. A role that may enqueue needs no further grant. */
export async function ifPermitted<T>(read: Promise<T>): Promise<T | null> {
  try {
    return await read
  } catch (error) {
    if (error instanceof DatabaseError && error.sqlstate === INSUFFICIENT_PRIVILEGE) return null
    throw error
  }
}

/** The options that the kind computes, and that the call does not pass. */
export function omittedOptions(
  { computed }: KindDeclaration,
  options: EnqueueOptions,
): KindDeclaration['computed'] {
  return computed.filter((option) => options[option] === undefined)
}

/** An outbox that no worker has published can be recognized only by its undelivered messages. */
export async function unpublishedWarnings(mill: Mill, kind: string): Promise<readonly string[]> {
  const { readMessageOrder } = contextOf(mill, 'dashboard(mill)')
  const order = readMessageOrder && (await ifPermitted(readMessageOrder([])))
  const outboxes = order?.hasAny === true ? await ifPermitted(mill.outboxes.list()) : null
  return outboxes?.some(({ outbox }) => outbox === kind) === true
    ? [`"${kind}" is an outbox, and this bypasses the order of its keys. Use mill.send().`]
    : []
}

/** Everything but the limits and the computed options. */
export function declarationTexts(declaration: KindDeclaration): OptionTexts {
  const { options, dedup, merge, hooks, signals, outbox } = declaration
  return optionTexts({
    ...options,
    dedup,
    merge: merge === 'replace' ? null : merge,
    ...hooks,
    signals: signals.length === 0 ? null : signals.join(', '),
    ...outbox,
  })
}

/** Sends a message to a published outbox. The dedup key of the call is its ordering key. */
export async function sendMessage(
  mill: Mill,
  { kind, options: declared, outbox }: KindRecord,
  { input, options }: { readonly input: unknown; readonly options: EnqueueOptions },
): Promise<EnqueueResult> {
  const known = options.id === undefined ? null : await mill.jobs.get(options.id, { text: true })
  if (known !== null && known.kind !== kind) {
    const fix = `a job of kind "${known.kind}" was enqueued with this id. Give the message its own id.`
    throw new InvalidOptionError('id', known.id, fix)
  }
  if (known !== null) return { id: known.id, outcome: 'kept', asked: known.id }
  const { dedup, delay, group, cost } = options
  const key = typeof dedup === 'object' ? dedup.key : dedup
  const sendOptions = { key, delay, group, cost, [JOB_OPTIONS]: options }
  const definition = defineOutbox(kind, { ...declared, ...outbox, message: typed<unknown>() })
  const { result, applied } = await trackChange((hidden) =>
    mill.send(definition, input, { ...sendOptions, ...hidden }),
  )
  return { id: result.id, outcome: applied === 0 ? 'kept' : 'inserted', asked: result.id }
}
