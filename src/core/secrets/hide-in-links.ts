import { HIDDEN } from './secret-names.ts'

// A URL with or without its scheme, or a path. The lookbehind keeps a long word from being scanned again.
const LINK = /(?<![^\s"'`<>()])[^\s"'`<>()/]*\/[^\s"'`<>()]*/g
// Not the name of a file.
const SEGMENT = /(?<=\/)[\w-]{16,}(?![\w-]|\.[a-z]{2,4}\b)/g
const PURPOSE =
  /reset|recover|invit|verif|confirm|activat|magic|login|sign-?in|auth(?!or)|token|secret|unsubscribe|hook/i
// Words, slugs and dates have few of these.
const CHANGE_OF_CLASS = /[a-z](?=[A-Z])|[A-Za-z](?=\d)|\d(?=[A-Za-z])/g
const MIN_CHANGES = 4
// Ids are usually shorter, have one case like a UUID, or have a prefix such as `cus_`.
const UNLIKE_AN_ID = /^(?![a-z]+_)(?=.*[a-z])(?=.*[A-Z])(?=.*\d).{24}/
// The file of a stack frame, whose directory may be named after a commit.
const FRAME = /\.[cm]?[jt]sx?:\d+:\d+$/
const TELEGRAM_BOT = /(\/bot\d{1,20}:)[\w-]{20,}/g

/**
 * Hides tokens in the paths of links. A random segment is one if it follows a word such as `reset` or `webhook`, or if it
 * is part of a URL and does not look like an id.
 */
export function hideInLinks(text: string): string {
  const result = text.replaceAll(TELEGRAM_BOT, `$1${HIDDEN}`)
  if (result.search(SEGMENT) === -1) return result
  return result.replaceAll(LINK, (link) => {
    if (FRAME.test(link)) return link
    const purposeAt = link.search(PURPOSE)
    const isUrl = /https?:\/\/|^[\w-]+\.[\w.-]+\//i.test(link)
    return link.replaceAll(SEGMENT, (segment: string, at: number) => {
      const isSuspect =
        (purposeAt !== -1 && purposeAt < at) || (isUrl && UNLIKE_AN_ID.test(segment))
      return isSuspect && isRandom(segment) ? HIDDEN : segment
    })
  })
}

function isRandom(segment: string): boolean {
  return (segment.match(CHANGE_OF_CLASS)?.length ?? 0) >= MIN_CHANGES
}
