/**
 * Prepares text for a `text` column. PostgreSQL cannot store U+0000, and half of a surrogate pair
 * cannot be written in UTF-8. An error message with either would make recording a failure fail. JSON
 * needs none of this: it escapes both.
 */

/** The length in bytes of UTF-8. */
export function byteLength(text: string): number {
  return encoder.encode(text).length
}

/**
 * Returns `text` as a column can store it, with at most `maxBytes` bytes of UTF-8. If it is
 * truncated, it ends with a marker. The result is a copy, because it may wait in memory to be written.
 */
export function storableText(text: string, maxBytes: number): StorableText {
  const limit = Math.max(0, maxBytes)
  // Shortened first, so that the steps below do not process megabytes.
  const head = text.length > limit ? text.slice(0, limit) : text
  const safe = head.replaceAll('\u0000', '\uFFFD').toWellFormed()
  if (head === text && fits(safe, limit)) return { text: copyText(safe), truncated: false }
  const mark = limit < MARK_BYTES ? '' : MARK
  const room = new Uint8Array(mark === '' ? limit : limit - MARK_BYTES)
  // `encodeInto` never splits a character.
  const { read } = encoder.encodeInto(safe, room)
  return { text: copyText(safe.slice(0, read) + mark), truncated: true }
}

/** In V8 a substring keeps the whole original string in memory. Its copy does not. */
function copyText(text: string): string {
  return String(JSON.parse(JSON.stringify(text)))
}

/** Quotes a string as one word of a printed command, for the shells of this platform. */
export function shellQuote(text: string): string {
  if (/^[\w./:@-]+$/.test(text)) return text
  // cmd.exe has only double quotes, but in those PowerShell and Git Bash interpret these characters.
  if (process.platform === 'win32' && !/["“”„$`\p{C}\u2028\u2029]/u.test(text)) {
    // Final backslashes are doubled, or the last would escape the quote.
    return `"${text.replace(/\\+$/, '$&$&')}"`
  }
  return `'${text.replaceAll("'", "'\\''")}'`
}

export interface StorableText {
  readonly text: string
  readonly truncated: boolean
}

const encoder = new TextEncoder()

const MARK = '… [truncated]'
const MARK_BYTES = 15

export function fits(text: string, maxBytes: number): boolean {
  // A UTF-16 unit takes at most three bytes, so short strings need no counting.
  return text.length * 3 <= maxBytes || byteLength(text) <= maxBytes
}
