import ms from 'ms'
import type { Clock } from '../core/time/clock.ts'
import type {
  JobEventName,
  JobEvents,
  EventOutcome,
  EventJob,
} from '../core/contracts/job-events.ts'
import type { RecordedError } from '../core/recorded-error.ts'
import { notice, noticeChannel } from '../core/contracts/telemetry.ts'
import type { Notice, Origin } from '../core/contracts/telemetry.ts'

/**
 * Publishes a warning for each failed run, and an error for each dead job. The process that recorded
 * the failure does it, after the commit.
 *
 * If a service is down, thousands of runs may fail in the same way. So only the first five are
 * reported individually, and every ten seconds one message says how many more there were.
 */
export interface FailureNotices {
  /** Reports the failures that were only counted so far, and stops. */
  close(): void
}

export interface FailureNoticesOptions {
  readonly origin: Origin
  readonly clock: Clock
  readonly events: JobEvents
}

/** A group of failures: the same kind of job, thrown at the same line. */
interface EqualFailures {
  readonly level: Notice['level']
  readonly cancel: () => void
  count: number
  last: EventJob
}

const REPORTED_SINGLY = 5
const SUM_UP_AFTER = 10_000

export function createFailureNotices({
  origin,
  clock,
  events,
}: FailureNoticesOptions): FailureNotices {
  const failures = new Map<string, EqualFailures>()

  const unsubscribe = events.subscribe((event, job) => {
    const level = levelOf(event)
    if (level === undefined || !noticeChannel.hasSubscribers) return
    const key = `${event} ${job.kind} ${placeOf(job.update?.error)}`
    let equal = failures.get(key)
    if (equal === undefined) {
      const cancel = clock.after(SUM_UP_AFTER, () => sumUp(key))
      failures.set(key, (equal = { level, cancel, count: 0, last: job }))
    }
    equal.count += 1
    equal.last = job
    if (equal.count > REPORTED_SINGLY) return
    notice({
      origin,
      level,
      message: messageOf(event, job.update, clock.now()),
      facts: factsOf(job),
    })
  })

  function sumUp(key: string): void {
    const equal = failures.get(key)
    failures.delete(key)
    if (equal === undefined || equal.count <= REPORTED_SINGLY) return
    const { level, count, last } = equal
    const message =
      level === 'error' ? 'more jobs are dead in the same way' : 'more runs failed in the same way'
    const { stack: _stack, ...facts } = factsOf(last)
    notice({ origin, level, message, facts: { leftOut: count - REPORTED_SINGLY, ...facts } })
  }

  return {
    close() {
      unsubscribe()
      for (const [key, { cancel }] of failures) {
        cancel()
        sumUp(key)
      }
    },
  }
}

function levelOf(event: JobEventName): 'error' | 'warn' | undefined {
  if (event === 'dead') return 'error'
  return event === 'retried' || event === 'recovered' ? 'warn' : undefined
}

function messageOf(event: JobEventName, update: EventOutcome | undefined, now: number): string {
  if (event !== 'dead') {
    const delay = update?.delay_ms ?? (update?.due_ms ?? now) - now
    const next = `the job runs again ${delay > 0 ? `in ${ms(delay)}` : 'at once'}`
    return event === 'retried' ? `a run failed; ${next}` : `a run lost its worker; ${next}`
  }
  switch (update?.reason) {
    case undefined:
      return 'a job is dead: it expired before it ran'
    case 'gave-up':
      return 'a job is dead: it was given up'
    case 'undecodable':
      return 'a job is dead: its input or carry cannot be read'
    default:
      return 'a job is dead: it has reached its limit of failures or crashes'
  }
}

function factsOf({ id: job, kind, queue, run, worker, update }: EventJob): Readonly<Facts> {
  const facts = { job, kind, queue, run, worker }
  if (update?.error === undefined) return facts
  const { name, message, stack }: RecordedError = JSON.parse(update.error)
  return { ...facts, error: `${name}: ${message}`, ...(stack !== null && { stack }) }
}

interface Facts {
  job: string
  kind: string
  queue: string
  run: number | undefined
  worker: string | undefined
  error?: string
  stack?: string
}

/**
 * The line that threw the error, taken from the stored text. Messages are unsuitable for comparing
 * failures, since they contain ids and numbers.
 */
function placeOf(error = ''): string {
  const from = error.indexOf(String.raw`\n    at `)
  return from === -1 ? error.slice(0, 100) : error.slice(from, error.indexOf('\\n', from + 2))
}
