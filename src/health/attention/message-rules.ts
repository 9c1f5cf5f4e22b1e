import { ofRule } from '../../core/finding-rules.ts'
import { cappedCount, MAX_HALTED_KEYS, MAX_WAITING_MESSAGES, sumCounts } from '../../core/counts.ts'
import type { Finding } from '../finding.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import { AT_MOST_ONCE_CAUTION } from './dead-rules.ts'
import type { Facts } from './facts.ts'

/** One finding for each outbox. The keys may contain personal data, so they are left out. */
export function haltedOutboxes({ now, command, haltedKeys }: Facts): readonly Finding[] {
  const hasAllKeys = haltedKeys.length < MAX_HALTED_KEYS
  return [...new Set(haltedKeys.map(({ outbox }) => outbox))].map((outbox) => {
    const halted = haltedKeys.filter((each) => each.outbox === outbox)
    const keys = { value: halted.length, exact: hasAllKeys }
    const { value, exact } = sumCounts(
      halted.map((each) => cappedCount(each.waiting, MAX_WAITING_MESSAGES)),
    )
    const waiting = { value, exact: exact && hasAllKeys }
    const { id: job, dead_since: since } = halted.reduce((one, other) =>
      other.dead_since < one.dead_since ? other : one,
    )
    return {
      ...ofRule('keys-halted'),
      level: 'warning',
      subject: outbox,
      job,
      message: `${formatCount(keys, 'key is', 'keys are')} halted by a dead message, the first for ${formatAge(now - since)}. ${formatCount(waiting, 'message waits', 'messages wait')} behind.`,
      cure: `To list them: ${command('outboxes halted', [outbox])}. The oldest dead message is ${job}. ${AT_MOST_ONCE_CAUTION} To send it again: ${command('jobs retry', [job])}. Or correct it: ${command('jobs copy', [job], '<input> --position original')}. Or continue without it: ${command('outboxes skip', [outbox], '<key>')}`,
      since: new Date(since),
    }
  })
}

export function laggingConsumers(facts: Facts): readonly Finding[] {
  const { now, command } = facts
  return facts.laggingConsumers.map(
    ({
      stream,
      consumer,
      lag,
      has_more: hasMore,
      has_reader: hasReader,
      unread_since: since,
      isStuck,
    }) => {
      // The statement reads one event beyond its limit.
      const unread = { value: hasMore ? lag - 1 : lag, exact: !hasMore }
      const behind = `consumer ${consumer} has ${formatCount(unread, 'event')} to read${since === null ? '' : `, the first for ${formatAge(now - since)}`}`
      const offset = `To see its offset: ${command('streams offsets', [stream])}`
      const finding: Finding = {
        ...ofRule(hasReader ? 'consumer-behind' : 'consumer-stopped'),
        level: 'warning',
        subject: stream,
        consumer,
        message: hasReader ? `${behind}.` : `${behind}, and no process is running it.`,
        cure: hasReader
          ? `Look for errors in the log of its process, or read larger batches. ${offset}`
          : `Start the program that calls mill.subscribe or mill.consume with as: ${JSON.stringify(consumer)}. ${offset}. If it is retired and will never need its unread events, delete its offset: ${command('streams remove-consumer', [stream, consumer])}`,
        since: since === null ? null : new Date(since),
      }
      if (isStuck !== true) return finding
      const message = `${behind}, and its offset does not advance.`
      const cure = `Restart its process, and give its requests a timeout. ${offset}`
      return { ...finding, ...ofRule('consumer-stuck'), message, cure }
    },
  )
}
