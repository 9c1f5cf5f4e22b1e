/**
 * Removes the password from a connection string, for messages: from a URL, from `user:password@host`, and from
 * `host=… password=…`. The text may be mistyped, quoted or part of a pasted command, so it is not parsed. In doubt this
 * removes too much.
 */
export function withoutPassword(text: string): string {
  // Both are found in the original, because a password may contain the delimiter of the other form.
  const userInfo = [...userInfoSpans(text), ...mistypedSpans(text)]
  const spans = [
    ...(userInfo.length > 0 ? userInfo : loneUserSpans(text)),
    ...parameterSpans(text),
  ].toSorted(([a], [b]) => a - b)
  let shown = ''
  let end = 0
  for (const [from, to] of spans) {
    if (from > end || end === 0) shown += `${text.slice(end, from)}***`
    end = Math.max(end, to)
  }
  return shown + text.slice(end)
}

/** Whether a value of unknown purpose needs `withoutPassword`. A key such as `user:ada@example.org` does not. */
export function mayHavePassword(text: string): boolean {
  return /:\/|\/\/|password|pwd|@[\w.-]{1,253}[:/]/i.test(text) && withoutPassword(text) !== text
}

export const ENCODE_PASSWORD =
  'Write postgres://user:password@host/database, and encode the password with encodeURIComponent: # is %23, / is %2F, ? is %3F, @ is %40 and % is %25.'

type Span = readonly [from: number, to: number]

/** From the colon after the user to the last @, because passwords often contain an unescaped @ or /. */
function userInfoSpans(text: string): readonly Span[] {
  const first = text.indexOf(':')
  const hasScheme = text.startsWith('://', first)
  const colon = hasScheme ? text.indexOf(':', first + 1) : first
  if (colon === -1) return []
  const at = text.lastIndexOf('@')
  if (at > colon) return [[colon + 1, at]]
  // A shell or a .env file may have cut the URL off before its @. Then what follows the colon is not a port.
  const isCutOff =
    hasScheme && /^:\/\/[^:/@[\s]*:(?!\d{0,5}(?:[/?,;'"\s]|$))/.test(text.slice(first))
  return isCutOff ? [[colon + 1, text.length]] : []
}

/** Whether another character seems to replace the colon after the user, as in `postgres://app;secret@host`. */
export function hasMistypedColon(text: string): boolean {
  return MISTYPED_COLON.test(text)
}

function mistypedSpans(text: string): readonly Span[] {
  const match = MISTYPED_COLON.exec(text)
  return match === null ? [] : [[match.index + match[0].length, text.lastIndexOf('@')]]
}

// Ends with the first character that is unusual in a user name.
const MISTYPED_COLON =
  /(?:^|postgres\w{0,3}:?)\/\/(?:[\p{L}\d_.@+-]|%40){1,63}(?!%40)[^\p{L}\d_.@+:/?-](?=[^:/?@]{1,256}@)/iu

/** A user without a password may be both, if the colon is missing or mistyped, as in `postgres://app.secret@host`. */
function loneUserSpans(text: string): readonly Span[] {
  const match = LONE_USER.exec(text)
  return match === null ? [] : [[match.index, match.index + match[0].length]]
}

// With a slash in the user or without a scheme, only a path after the host shows that the @ ends a user.
const LONE_USER =
  /(?<=postgres\w{0,3}(?::\/\/?|\/\/))(?!\/)(?:[^:=\s]{1,256}(?=@[\w.:-]{1,260}\/)|[^:/?\s]{1,256}(?=@))|(?<=^(?:\/\/)?)[^:/\s]{1,256}(?=@[\w.:-]{1,260}\/)/i

function parameterSpans(text: string): readonly Span[] {
  return [...text.matchAll(PARAMETER)].map(({ index, 0: whole, 1: name = '' }) => [
    index + name.length,
    index + whole.length,
  ])
}

// A value ends at the next parameter after its quotes. The second form is a JSON property.
const PARAMETER =
  /((?:password|pwd|api_key)(?:\s*=|["']\s*:)\s*)(?:'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*")?.*?(?=[&;\s]\w{1,40}=|$)/gis
