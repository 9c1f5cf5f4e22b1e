import { noticeChannel } from '../core/contracts/telemetry.ts'
import type { Notice, Origin } from '../core/contracts/telemetry.ts'
import { oneLine, printable } from '../core/format/printable.ts'

/** A logger with pino's interface: each method takes an object of fields, then the message. */
export interface Logger {
  /** Logs an error. */
  error(facts: object, message: string): void
  /** Logs a warning. */
  warn(facts: object, message: string): void
  /** Logs an informational message. */
  info(facts: object, message: string): void
  /** Logs a debug message. */
  debug(facts: object, message: string): void
}

/** Sends the notices of one client to a logger, until the returned function is called. */
export function logNotices(origin: Origin, logger: Logger): () => void {
  const listener = (message: unknown): void => {
    if (isNotice(message) && message.origin === origin) log(logger, message)
  }
  noticeChannel.subscribe(listener)
  return () => {
    noticeChannel.unsubscribe(listener)
  }
}

/** The default logger. It writes warnings and errors to standard error, one line each. */
export const stderrLogger: Logger = {
  error: (facts, message) => writeLine('error', facts, message),
  warn: (facts, message) => writeLine('warn', facts, message),
  info: () => undefined,
  debug: () => undefined,
}

// A throwing listener would crash the process, which a failing logger must not do.
function log(logger: Logger, { origin, level, facts, message }: Notice): void {
  try {
    logger[level]({ ...facts, ...originFields(origin), ...facts }, message)
  } catch {
    // The logger is the only place where this could be reported.
  }
}

/** What an operator needs to find the installation. The origin of a whole fleet has an empty schema. */
function originFields({ member, schema, prefix }: Origin): object {
  return {
    ...(member !== undefined && { member }),
    ...(schema !== 'millrace' && schema !== '' && { schema }),
    ...(prefix !== '' && { prefix }),
  }
}

/** Writes a message as one line. On a terminal the stack trace follows on separate lines. */
function writeLine(level: string, facts: object, message: string): void {
  const known: Readonly<Record<string, unknown>> = { ...facts }
  const { stack, error, ...others } = known
  const isBelow = typeof stack === 'string' && process.stderr.isTTY
  // A stack usually contains the error. Those of Sequelize do not.
  const isInStack = typeof error !== 'string' || String(stack).includes(error.slice(0, 100))
  const fields = isInStack ? others : { ...others, error }
  const shown = stack === undefined ? known : isBelow ? fields : { ...fields, stack }
  const pairs = Object.entries(shown).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  const line = oneLine(['millrace', `${level}:`, message, ...pairs].join(' '))
  process.stderr.write(isBelow ? `${line}\n${printable(stack)}\n` : `${line}\n`)
}

function isNotice(message: unknown): message is Notice {
  return typeof message === 'object' && message !== null && 'origin' in message
}
