import type { Origin } from '../core/contracts/telemetry.ts'
import { isMistakeCode, MISTAKES } from '../core/mistakes.ts'
import type { MistakeCode } from '../core/mistakes.ts'
import type { RecordedError } from '../core/recorded-error.ts'
import { logNotices } from '../telemetry/logger.ts'

/** The message with which a warning fails a test. `error` is that field of the warning. */
export function describeMistake(code: MistakeCode, message: string, error: unknown): string {
  const detail = typeof error === 'string' ? `: ${error}` : ''
  return `Mistake '${code}': ${message}${detail}\nIf that is intended, pass { allow: ['${code}'] }.`
}

/** The message with which a refused run fails a test. Undefined: this error is no refusal. */
export function describeRefusal(error: RecordedError | null): string | undefined {
  if (error?.refusal === undefined) return undefined
  return `Refused '${error.refusal.code}': ${error.message}\nThe job waits until jobs.reschedule() continues it.`
}

/** Reports a client's mistakes that must fail a test, whatever its logger is, until the returned function is called. */
export function watchMistakes(origin: Origin, onMistake: (text: string) => void): () => void {
  function warn({ code, error }: { code?: unknown; error?: unknown }, message: string): void {
    if (isMistakeCode(code) && MISTAKES[code].failsTests)
      onMistake(describeMistake(code, message, error))
  }
  return logNotices(origin, { warn, error() {}, info() {}, debug() {} })
}
