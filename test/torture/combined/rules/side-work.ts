import type { Rule } from '../history.ts'
import { only } from '../log.ts'

/** Half of the keys that the transaction enqueues. */
const MAX_LOCKS = 1_500

export const SIDE_WORK_RULES: Readonly<Record<string, Rule>> = {
  *'one-job-per-fire'({ facts }) {
    for (const { times } of only(facts, 'fired')) {
      const sorted = times.toSorted((a, b) => a - b)
      const wrong = sorted.find((time, index) => time !== Math.min(...times) + index * 1_000)
      if (wrong !== undefined) yield `the schedule repeated or skipped a time at ${wrong}`
    }
  },

  // A slow registration makes the start a past date, so the first job may be for a later time.
  *'starts-once'({ facts }) {
    for (const { startAt, times } of only(facts, 'fired')) {
      const wrong = times.find((time) => time < startAt || (time - startAt) % 1_000 !== 0)
      if (wrong !== undefined) yield `a schedule that starts at ${startAt} fired at ${wrong}`
    }
  },

  // A registration that is slower than the end leaves no time to fire.
  *'ends-once'({ facts }) {
    for (const { maxJobs, endAt, times } of only(facts, 'schedule-ended')) {
      if (maxJobs !== null && times.length !== maxJobs)
        yield `a schedule for ${maxJobs} jobs fired at ${times.join()}`
      if (endAt !== null && times.length > 0 && Math.max(...times) !== endAt)
        yield `a schedule that ends at ${endAt} fired at ${times.join()}`
    }
  },

  *'stream-order'({ facts }) {
    for (const { published, events } of only(facts, 'consumed')) {
      if (events.length !== published || events.some((event, index) => event !== index + 1)) {
        yield `the consumer of ${published} events wrote ${events.join()}`
      }
    }
  },

  *'outlives-producer'({ facts }) {
    for (const { signal, hasStarted } of only(facts, 'producer-lost')) {
      if (!hasStarted) yield `a job waited for a poll after its producer got ${signal}`
    }
  },

  *'bounded-locks'({ facts }) {
    for (const { locks } of only(facts, 'imported')) {
      if (locks > MAX_LOCKS) yield `a transaction held ${locks} locks`
    }
  },

  *'bounded-repeats'({ facts }) {
    for (const { jobs, concurrency } of only(facts, 'unrecorded')) {
      if (jobs > 5 * concurrency) yield `${jobs} jobs were unrecorded at concurrency ${concurrency}`
    }
  },
}
