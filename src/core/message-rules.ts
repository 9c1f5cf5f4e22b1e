/**
 * The rules that turn the first line of a message into the message of a key. Each is written once, and runs in
 * JavaScript and in PostgreSQL.
 *
 * PostgreSQL takes the longest match and JavaScript the first, so both must be the same for each pattern. A pattern
 * may scan a word only from its start, or a hostile message would take quadratic time.
 */
interface Rule {
  readonly pattern: string
  readonly replacement: string
  readonly ignoresCase?: true
  /** A lookbehind that changes no match, but keeps JavaScript from scanning a word again. */
  readonly start?: string
  /** A cheap condition on `line` that holds whenever the pattern matches. */
  readonly guard?: string
}

/** Stands for an id. An id may happen to have only digits, so groups treat this and `#` as equal. */
export const ID = '<id>'

// Control characters mark parts between the rules. An id takes one character, like a number, until the key is truncated.
const ID_MARK = '\u0001'
const STATUS_MARK = '\u0002'

const ALNUM = '[A-Za-z0-9]'
const HEX = '[0-9a-fA-F]'
const UUID = `${HEX}{8}-${HEX}{4}-${HEX}{4}-${HEX}{4}-${HEX}{12}`
const ULID = '[0-7][0-9A-HJKMNP-TV-Z]{25}'
/** What `#` stands for, in a key and in a filter. */
export const NUMBER: string = `(?:${UUID}|${ULID}|[0-9#])+`
const IN_EMAIL = String.raw`[^ \t@<>()"'\x60,;:=/\[\]]`
const IN_TOKEN = '[A-Za-z0-9_.~+/=-]'
const IN_BASE64 = '[A-Za-z0-9+/=]'
const IPV4 = String.raw`\b[0-9]+\.[0-9]+\.[0-9]+\.[0-9]+`
const IPV6 = String.raw`\b[0-9a-f]{4}(?::[0-9a-f]*){2,}|::1\b`

// Names such as `sha256`, `OAuth2Client` and `S3ServiceException` are none of these.
const RANDOM_WORD = [
  `${ALNUM}*[0-9][A-Za-z]+[0-9]`,
  `(?:0x)?(?:${HEX}{8}|(?=${HEX}*[0-9]))${HEX}*(?!${ALNUM})`,
  `(?=${ALNUM}{16})(?=${ALNUM}*[0-9])(?!${ALNUM}*[a-z]{5})`,
].join('|')
// After a prefix such as `cus_` less evidence is enough. `Order_customerId_fkey` is a name.
const RANDOM_SUFFIX = String.raw`${ALNUM}*[0-9]|(?=${ALNUM}{12,}\b)(?=[A-Z]*[a-z])(?:[a-z]*[A-Z]){3}`
const word = (condition: string): string =>
  `(?=${ALNUM}{6})(?=[0-9]*[A-Za-z])(?=${condition})${ALNUM}+`

const SEPARATOR = String.raw`[ :="'(\[]{1,4}`
const STATUS_END = String.raw`\b(?![.,][0-9])`
const ERROR_STATUS = '(?:4[0-3][0-9]|451|5[0-3][0-9]|55[0-4])'
const REASON =
  'bad|unauthorized|payment req|forbidden|not found|method not|request time|conflict|gone|payload too|' +
  'unprocessable|too many|internal server|not impl|service unav|service temp|gateway time'

const contains = (text: string): string => `strpos(line, '${text}') > 0`
const HAS_STATUS = `line ~ ${literal(String.raw`(?:^|[ :="'(\[])[1-5][0-9][0-9]\y`)}`

const RULES: readonly Rule[] = [
  {
    pattern: `[${ID_MARK}${STATUS_MARK}]`,
    replacement: ' ',
    guard: 'strpos(line, chr(1)) + strpos(line, chr(2)) > 0',
  },
  // Otherwise the end of a password would count as an e-mail address, and `redact` would miss its start.
  { pattern: String.raw`://[^ \t/]*@`, replacement: '://', guard: contains('@') },
  // A credential is replaced as a whole. Otherwise `redact` would not recognize what the later rules leave of it.
  {
    pattern: String.raw`\b([Bb]earer +(?=${IN_TOKEN}{6})|[Bb]asic +(?=${IN_BASE64}{8})(?=[A-Za-z]*[0-9+/])|(?=eyJ[A-Za-z0-9_-]{8}))${IN_TOKEN}+`,
    replacement: `$1${ID_MARK}`,
    guard: `line ~ 'earer |asic |eyJ'`,
  },
  // The host of a URL stays, as does the first directory of a path: they tell one cause from another.
  {
    pattern: String.raw`((?::/|^|[ "'\x60(=])/[^ \t/?"'\x60<>]*)[/?][^ \t"'\x60<>)]*`,
    replacement: '$1/<path>',
    guard: contains('/'),
  },
  {
    pattern: String.raw`${IN_EMAIL}+@${IN_EMAIL}*\.[A-Za-z]${IN_EMAIL}*`,
    replacement: '<email>',
    start: `(?<!${IN_EMAIL})`,
    guard: contains('@'),
  },
  {
    pattern: String.raw`${UUID}|\b${ULID}\b`,
    replacement: '#',
    guard: `line ~ '[0-9A-Za-f-]{26}'`,
  },
  {
    pattern: String.raw`\[?(?:(?:::ffff:)?${IPV4}|${IPV6})\]?(?::[0-9]+)?`,
    replacement: '<ip>',
    guard: `line ~ '[0-9][.][0-9]+[.]|:[0-9a-f]*:'`,
  },
  { pattern: `_${word(RANDOM_SUFFIX)}`, replacement: `_${ID_MARK}`, guard: contains('_') },
  {
    pattern: String.raw`#?\b${word(RANDOM_WORD)}`,
    replacement: ID_MARK,
    guard: `line ~ '[0-9][A-Za-z]|[A-Za-z][0-9]|[a-fA-F]{8}'`,
  },
  // A number is a status if the words before or after it say so. "Returned 404 rows" has none.
  ...[
    String.raw`(\b(?:status(?:[ _]?code)?|http(?:/[0-9.]{1,3})?)${SEPARATOR})([1-5][0-9][0-9])${STATUS_END}`,
    String.raw`(^|\b(?:code|error|response|responded|returned|answered|received|got|failed|with)${SEPARATOR})(${ERROR_STATUS})${STATUS_END}(?! (?!status)(?:ms|[a-z]{3,}s)\b)`,
    String.raw`([ (\[])(${ERROR_STATUS})(?=[ :(-]{1,3}(?:${REASON}))`,
  ].map((pattern): Rule => ({
    pattern,
    replacement: `$1${STATUS_MARK}$2`,
    ignoresCase: true,
    guard: HAS_STATUS,
  })),
  // Every number gets a `#`. A status keeps its digits before it, and then loses the `#` again.
  { pattern: `(${STATUS_MARK}[0-9]{3})|[0-9#]+`, replacement: '$1#' },
  { pattern: `${STATUS_MARK}([0-9]{3})#`, replacement: '$1', guard: 'strpos(line, chr(2)) > 0' },
]

// Characters of the line that are read, and those of the key. More are read, since variable parts become shorter.
const MAX_LINE_LENGTH = 1_000
const MAX_KEY_LENGTH = 200

const COMPILED_RULES = RULES.map((rule) => ({
  pattern: new RegExp(`${rule.start ?? ''}${rule.pattern}`, flagsOf(rule)),
  replacement: rule.replacement,
}))

// The first line of indented JSON says nothing, so all its lines are joined. The messages of zod are such.
const INDENTED_JSON = /^[[{][\r\n]/
const SPACE = /[ \t\r\n]+/g

/** The first line without addresses, ids and numbers, except HTTP statuses. */
export function withoutVariables(message: string): string {
  const start = startOf(message)
  let line = INDENTED_JSON.test(start) ? start.replaceAll(SPACE, ' ') : firstLine(start)
  for (const { pattern, replacement } of COMPILED_RULES)
    line = line.replaceAll(pattern, replacement)
  return truncate(line, MAX_KEY_LENGTH)
    .replace(/(?<![ \t])[ \t]+$/, '')
    .replaceAll(ID_MARK, ID)
}

/** The same as an expression. `message` is one too. */
export function withoutVariablesSql(message: string): string {
  const joined = `regexp_replace(line, ${literal(SPACE.source)}, ' ', 'g')`
  const line = `case when line ~ ${literal(INDENTED_JSON.source)} then ${joined} else ${firstLineSql('line')} end`
  // With the collation C, words and cases are those of ASCII, as in JavaScript. `offset 0`: each rule runs once.
  let rows = `select ${line} as line from (select ${startSql(message)} as line offset 0) l`
  for (const rule of RULES) rows = `select ${sqlOf(rule)} as line from (\n${rows} offset 0) l`
  return String.raw`(select replace(rtrim(left(line, ${MAX_KEY_LENGTH}), E' \t'), chr(1), '${ID}') from (${rows}) l)`
}

export function firstLine(text: string): string {
  return startOf(text).split(/[\r\n]/, 1)[0] ?? ''
}

export function firstLineSql(text: string): string {
  return String.raw`split_part(split_part(${text}, E'\n', 1), E'\r', 1)`
}

function startOf(message: string): string {
  return truncate(message.replace(/^[ \t\r\n]+/, ''), MAX_LINE_LENGTH)
}

/** The part of a message that the rules read. */
export function startSql(message: string): string {
  return String.raw`left(ltrim(${message}, E' \t\r\n'), ${MAX_LINE_LENGTH}) collate "C"`
}

function flagsOf({ ignoresCase }: Rule): string {
  return ignoresCase === true ? 'gi' : 'g'
}

function sqlOf(rule: Rule): string {
  const pattern = literal(rule.pattern.replaceAll(String.raw`\b`, String.raw`\y`))
  const replacement = literal(rule.replacement.replaceAll('$', '\\'))
  const replaced = `regexp_replace(line, ${pattern}, ${replacement}, '${flagsOf(rule)}')`
  return rule.guard === undefined
    ? replaced
    : `case when ${rule.guard} then ${replaced} else line end`
}

function literal(text: string): string {
  const escaped = text.replaceAll('\\', '\\\\').replaceAll("'", "''")
  return `E'${escaped.replaceAll(ID_MARK, String.raw`\001`).replaceAll(STATUS_MARK, String.raw`\002`)}'`
}

/** Truncates a string, counted in characters as PostgreSQL does. */
function truncate(text: string, length: number): string {
  return text.length <= length
    ? text
    : Array.from(text.slice(0, 2 * length))
        .slice(0, length)
        .join('')
}
