import { hideQueryValues, hideQueryValuesInStack } from '../query-errors.ts'
import { hideInLinks } from './hide-in-links.ts'
import { HIDDEN, isSecretName } from './secret-names.ts'

// `Authorization: Bearer eyJ…`, also alone.
const BEARER = /\b(Bearer\s+)[\w.~+/=#-]{6,}/gi
const BASIC = /\b(Basic\s+)([A-Za-z\d+/]{4,}={0,2})/gi
// `postgres://ada:pw@host`. The user name may be empty, as in Redis URLs. `***` and `user:password` are Millrace's own words.
const USER_INFO = /(\/\/[^\s/:@"']*:)(?!\*\*\*@|(?<=\/user:)password@)[^\s/@"']+(?=@)/g
// `https://TOKEN@host`
const TOKEN_AS_USER = /(https?:\/\/)[\w-]{20,}(?=(?::[^\s/@"']*)?@)/gi
// In a URL these names are secrets too.
// A short `code` is that of a country or an error.
const SIGNED_URL =
  /([?&](?:amp;)?(?:(?:[\w-]{0,20}signature|sig|hmac|key)=|code=(?=[\w%./~-]{6})))[^\s&"'`#]+/gi
const JWT = /(?<![\w-])eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*/g
// A truncated message has no last line.
const PRIVATE_KEY = /-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----[^]*?(?:-----END [A-Z ]{0,40}-----|$)/g
// The keys of Stripe, GitHub, GitLab, Slack and the APIs of language models have a prefix.
const PREFIXED_KEY =
  /(?<![\w-])(?:[sr]k_(?:live|test)_|whsec_|gh[opsu]_|github_pat_|glpat-|xox[abps]-|sk-(?=[\w-]{20}))[\w-]{8,}/g
const CURL_USER = /((?<!\S)(?:-u|--user) [^\s:]{1,100}:)(?!\d+(?!\S))\S+/g
// Each has the text that stays, the name in it, and the value: `<password>`, `--token`, and a parameter of an encoded URL.
const OTHER_SYNTAXES = [
  /(<([\w:-]{1,60})(?: [^<>]{0,200})?>)([^<]{1,10000})(?=<\/)/g,
  /((?<!\S)--([\w-]{1,60}) )([^\s-]\S{5,})/g,
  /(%(?:3F|26)([\w-]{1,60})%3D)((?:(?!%26)[^\s&"'`]){1,10000})/gi,
]

// `password=`, `"token":`, `x-api-key:`. The quotes may be escaped.
const NAME = /(?<![\w-])([\w-]+)\\?["']?\s{0,40}([:=])[ \t]{0,40}/g
// The heading of a stack, `TokenError: invalid_grant_400`, and a name that Millrace quotes: `kind "auth:refresh-v2"`.
const NOT_AN_ASSIGNMENT =
  /[A-Z]\w*(?:Error|Exception): |(?<=\b(?:kind|queue|schedule|stream|outbox) ")[\w-]+:/y
const NUMBER = /\d{1,15}(?![\w.-])/y
const QUOTED = /(\s{0,40}\\?["'])(?:(?<=")[^"\\]*|[^'\\]*)/y
const PARAMETER = /()[^\s&"'`;,)]+/y
// Text after a colon is usually prose: "invalid token: it has expired". So it must look like the value of a header.
const WITH_SCHEME = /((?:Bearer|Basic|Token|Bot|Key|ApiKey|Negotiate|NTLM|SSWS) )[^\s"'`]+/iy
const WITH_PARAMETERS = /((?:Digest|OAuth|AWS4-HMAC-SHA256) )[^\r\n]+/iy
const COOKIES = /()[\w.-]{1,100}=[^\r\n]+/y
// But not the port of `http://auth:8080/login`. In the key of a group of failures, `#` and `<id>` stand for digits.
const WITH_DIGIT = /()(?!(?:\d{2,5}|#)\/)(?=[^\s"'`,;)]{0,100}(?:[\d#]|<id>))[^\s"'`,;)]{6,}/y
const WORD = /()[^\s"'`,;)]+/y

/**
 * Hides secrets in free text, such as an error message: what is assigned to a name like `password`, credentials
 * in headers and URLs, tokens in links, JWTs, private keys and the parameters of failed queries.
 */
export function hideInText(text: string): string {
  return hideCredentials(hideQueryValues(text))
}

/** An `Error` or a `RecordedError`. */
export interface ErrorText {
  readonly name: string
  readonly message: string
  readonly stack?: string | null | undefined
  readonly causes?: readonly { readonly name: string; readonly message: string }[]
}

/** An error as logs, spans and the dashboard show it. Unlike `hideInText`, it keeps the frames and causes after a query. */
export function hideInError(error: ErrorText): ErrorText & { readonly stack: string | null } {
  const { name, message, stack } = error
  return {
    name,
    message: hideInText(message),
    stack: typeof stack === 'string' ? hideCredentials(hideQueryValuesInStack(stack, error)) : null,
  }
}

function hideCredentials(text: string): string {
  let result = hideNamedValues(text.replaceAll(PRIVATE_KEY, HIDDEN))
  for (const pattern of OTHER_SYNTAXES) {
    // A replacement by a function costs more than the search of a short string, even without a match.
    if (result.search(pattern) === -1) continue
    result = result.replaceAll(pattern, (match, ...[before, name = '', value = '']: string[]) =>
      isSecretName(name, /^\d+$/.test(value)) ? `${before}${HIDDEN}` : match,
    )
  }
  result = result
    .replaceAll(PREFIXED_KEY, HIDDEN)
    .replaceAll(CURL_USER, `$1${HIDDEN}`)
    .replaceAll(BEARER, `$1${HIDDEN}`)
    .replaceAll(BASIC, (match, scheme: string, value: string) =>
      isLogin(value) ? `${scheme}${HIDDEN}` : match,
    )
    .replaceAll(USER_INFO, `$1${HIDDEN}`)
    .replaceAll(TOKEN_AS_USER, `$1${HIDDEN}`)
    .replaceAll(SIGNED_URL, `$1${HIDDEN}`)
    .replaceAll(JWT, HIDDEN)
  return hideInLinks(result)
}

function hideNamedValues(text: string): string {
  if (text.search(NAME) === -1) return text
  let result = ''
  let copied = 0
  for (const { 0: match, 1: name = '', 2: separator, index } of text.matchAll(NAME)) {
    const start = index + match.length
    if (index < copied || !isSecretName(name, matchAt(NUMBER, text, start) !== null)) continue
    if (matchAt(NOT_AN_ASSIGNMENT, text, index) !== null) continue
    for (const pattern of separator === '=' ? [QUOTED, PARAMETER] : headerPatterns(name)) {
      const value = matchAt(pattern, text, start)
      if (value === null) continue
      result += `${text.slice(copied, start)}${value[1]}${HIDDEN}`
      copied = start + value[0].length
      break
    }
  }
  return result + text.slice(copied)
}

/** The first group of each pattern is text that stays. */
function headerPatterns(name: string): readonly RegExp[] {
  if (/authorization$/i.test(name)) return [QUOTED, WITH_SCHEME, WITH_PARAMETERS, WITH_DIGIT]
  if (/cookie$/i.test(name)) return [QUOTED, COOKIES]
  // These names are not words of a sentence.
  return [QUOTED, /^x-|api-?key$/i.test(name) ? WORD : WITH_DIGIT]
}

function matchAt(pattern: RegExp, text: string, index: number): RegExpExecArray | null {
  pattern.lastIndex = index
  return pattern.exec(text)
}

/** Tells `Basic YWRhOnB3` from "Basic monthly". */
function isLogin(base64: string): boolean {
  const decoded = Buffer.from(base64, 'base64').toString()
  return decoded.includes(':') && !/[\p{Cc}\uFFFD]/u.test(decoded)
}
