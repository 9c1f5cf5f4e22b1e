import { HIDDEN, SECRET_WORD } from './secret-names.ts'

// `Authorization: Bearer eyJ…`, also alone.
const SCHEME = /\b(Bearer|Basic)(\s+)[\w.~+/=-]{6,}/gi
// `postgres://ada:pw@host`. The user name may be empty, as in Redis URLs.
const USER_INFO = /(\/\/[^\s/:@"']*:)[^\s/@"']+(?=@)/g
// `password=pw`, `?api_key=…&`, `"token":"…"`, `token: '…'`. A word after a colon without quotes is left
// alone, because it is usually prose: "invalid token: it has expired".
const ASSIGNED = new RegExp(`((?:${SECRET_WORD})[\\w-]{0,40}=)[^\\s&"'\`;,)]+`, 'gi')
const QUOTED = new RegExp(
  `((?:${SECRET_WORD})[\\w-]{0,40}\\\\?["']?\\s*[:=]\\s*\\\\?)(?:"[^"\\\\]*|'[^'\\\\]*)`,
  'gi',
)

/**
 * Hides secrets in free text, such as an error message: what follows `Bearer`, the password in a URL, and
 * what is assigned to a name like `password`.
 */
export function hideInText(text: string): string {
  return text
    .replaceAll(QUOTED, (match, before: string) => `${before}${match[before.length]}${HIDDEN}`)
    .replaceAll(ASSIGNED, `$1${HIDDEN}`)
    .replaceAll(SCHEME, `$1$2${HIDDEN}`)
    .replaceAll(USER_INFO, `$1${HIDDEN}`)
}
