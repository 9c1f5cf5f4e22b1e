import { channel, tracingChannel } from 'node:diagnostics_channel'
import type { Channel, TracingChannel } from 'node:diagnostics_channel'
import { isObject } from '../objects.ts'
import { hideInError, hideInText } from '../secrets/hide-in-text.ts'
import type { ErrorText } from '../secrets/hide-in-text.ts'

/**
 * The diagnostics channels of Millrace. Other code publishes here, and never logs, counts or traces
 * itself. Loggers and metrics subscribe, see `telemetry/`. Without subscribers a message costs the
 * check of a flag. Messages never contain payloads or parameters.
 */

/**
 * The schema and prefix of the client that published a message. Each client has its own object, so
 * compare it with `===` to tell clients apart.
 */
export interface Origin {
  readonly schema: string
  readonly prefix: string
  /** The client's name in its fleet. Absent for a client from `open`. */
  readonly member?: string
}

/** An SQL statement, as traced on the diagnostics channel `millrace:statement`. */
export interface StatementContext {
  readonly origin: Origin
  readonly statement: string
  readonly lane: string
}

/**
 * A run, as traced on the diagnostics channel `millrace:run` from its claim until its outcome is
 * known.
 */
export interface RunContext {
  readonly origin: Origin
  readonly id: string
  readonly kind: string
  readonly queue: string
  /** The group (such as a tenant) within the queue. Absent if there is none. */
  readonly group?: string
  readonly run: number
  readonly worker: string
}

/** A log message for operators, as published on the diagnostics channel `millrace:notice`. */
export interface Notice {
  readonly origin: Origin
  readonly level: 'error' | 'warn' | 'info' | 'debug'
  readonly message: string
  readonly facts: Readonly<Record<string, unknown>>
}

export const statementChannel: TracingChannel<StatementContext, StatementContext> =
  tracingChannel('millrace:statement')
export const runChannel: TracingChannel<RunContext, RunContext> = tracingChannel('millrace:run')
export const noticeChannel: Channel = channel('millrace:notice')

/** Publishes a notice with its secrets hidden. An error in `facts.error` becomes the strings `error` and `stack`. */
export function notice(given: Notice): void {
  if (!noticeChannel.hasSubscribers) return
  const facts = Object.fromEntries(Object.entries(given.facts).flatMap(visibleFacts))
  noticeChannel.publish({ ...given, message: hideInText(given.message), facts })
}

// Operators search by these, and a name such as `auth:refresh-v2` looks like a secret.
const NAMES = /^(?:kind|queue|group|job|id|worker|member|schedule|stream|consumer|outbox|lock)$/

type Fact = readonly [name: string, value: unknown]

function visibleFacts([name, value]: Fact): readonly Fact[] {
  if (typeof value === 'string' && !NAMES.test(name)) return [[name, hideInText(value)]]
  if (!isError(value)) return [[name, value]]
  const { name: type, message, stack } = hideInError(value)
  return [[name, `${type}: ${message}`], ...(stack === null ? [] : [['stack', stack] as const])]
}

function isError(value: unknown): value is ErrorText {
  return (
    isObject(value) && typeof value['name'] === 'string' && typeof value['message'] === 'string'
  )
}
