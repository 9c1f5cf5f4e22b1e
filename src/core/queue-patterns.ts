/**
 * The queues of a worker are given as names or as patterns. In a pattern `*` stands for any text, also for
 * none, and `[*]` for a star. A pattern also matches its own text, so a queue whose name is really
 * `tenant-*` is served by that text too.
 */
export type QueueMatcher = (queue: string) => boolean

const ANY_STAR = /\*(?<!\[\*(?=\]))/

export function isPattern(text: string): boolean {
  return ANY_STAR.test(text)
}

/** The name of the queue that a text without a pattern stands for. */
export function queueNamed(text: string): string {
  return text.replaceAll('[*]', '*')
}

/** The text that stands for this queue only. */
export function textFor(queue: string): string {
  return queue.replaceAll('*', '[*]')
}

/** What the names of all queues begin with that the text stands for. */
export function beginningOf(text: string): string {
  return queueNamed(text.split(ANY_STAR, 1)[0] ?? '')
}

/** Compares part by part. A regular expression could take very long for a text with many stars. */
export function testOf(text: string): QueueMatcher {
  const parts = text.split(ANY_STAR).map(queueNamed)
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
