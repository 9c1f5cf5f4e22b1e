/**
 * The queues of a worker are specified as names or as patterns. In a pattern `*` matches any
 * characters, or none, and `[*]` matches a literal star. The wildcard matches a star too, so a
 * queue that is literally named `tenant-*` is matched by that pattern too.
 */
export type QueueMatcher = (queue: string) => boolean

const WILDCARD = /\*(?<!\[\*(?=\]))/

export function isPattern(text: string): boolean {
  return WILDCARD.test(text)
}

/** The queue name that a pattern without wildcards matches. */
export function unescapeQueueName(text: string): string {
  return text.replaceAll('[*]', '*')
}

/** The pattern that matches only this queue. */
export function escapeQueueName(queue: string): string {
  return queue.replaceAll('*', '[*]')
}

/** The prefix of all queue names that the pattern matches. */
export function literalPrefixOf(text: string): string {
  return unescapeQueueName(text.split(WILDCARD, 1)[0] ?? '')
}

/**
 * Matches the literal parts in order. A regular expression could backtrack catastrophically on a
 * pattern with many stars.
 */
export function createQueueMatcher(text: string): QueueMatcher {
  const parts = text.split(WILDCARD).map(unescapeQueueName)
  const first = parts.shift() ?? ''
  const last = parts.pop()
  if (last === undefined) return (queue) => queue === first
  return (queue) => {
    const end = queue.length - last.length
    if (!queue.startsWith(first) || !queue.endsWith(last)) return false
    let from = first.length
    for (const part of parts) {
      const found = queue.indexOf(part, from)
      if (found === -1) return false
      from = found + part.length
    }
    return from <= end
  }
}
