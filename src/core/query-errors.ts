// Drizzle, Prisma and PostgreSQL print the values of a failed query in their messages. Other errors quote those messages, and a
// stored one may be truncated anywhere. So values reach to the end of the text unless their own end is certain.

const COLOUR = String.raw`(?:\x1b\[\d+m){0,4}`
const PRISMA_HEADING = String.raw`\x60${COLOUR} invocation(?::${COLOUR}| in${COLOUR}\n.+)\n\n`
// Outside production, Prisma may print the source code up to the call.
const PRISMA_SOURCE = String.raw`(?:(?:.+\n){0,4}${COLOUR}→.*)?`
// Strings in the arguments are escaped, so an empty line ends them.
const PRISMA_ARGUMENTS = String.raw`\{${COLOUR}\n[^]*?(?=\n\n|$)`
const PRISMA_VALUES = new RegExp(`${PRISMA_HEADING}${PRISMA_SOURCE}(${PRISMA_ARGUMENTS})`, 'dg')
const PRISMA_CALL = new RegExp(
  String.raw`\n${COLOUR}Invalid .{1,200}${PRISMA_HEADING}(?:(?:.+\n)*\n|${PRISMA_SOURCE}\n)`,
)

// Parameters are not escaped. Only the last line of a `StepFailedError` or `CallFailedError` is known not to be one.
const ADVICE = String.raw`\n(?:See job \w+\. )?If the handler does not catch this error, [a-z ]+\. [A-Za-z ]+\.$`
const REST = String.raw`[^]*?(?=${ADVICE}|$)`
const DRIZZLE_VALUES = new RegExp(
  String.raw`Failed query: [^]*?(?:(?:\s|\\n)params: (${REST})|$)`,
  'dg',
)

// PostgreSQL quotes a parameter that it cannot convert, and does not escape the quotes in it.
const REJECTED_VALUE =
  /(?:invalid input (?:syntax|value) for |malformed \w{1,20} literal|field value out of range)[\w .]{0,100}: (\\?"(?:.*"|[^]*))/dg

// MikroORM appends PostgreSQL's detail of a violated constraint: `Failing row contains (7, null).` or
// `Key (email)=(ada@example.com) already exists.` Its values are not escaped either.
const ROW_VALUES = new RegExp(String.raw`[Ff]ailing row contains (\(${REST})`, 'dg')
// Without values, the match takes the whole text, so that the search does not start again at each `Key (`.
const KEY_VALUES = new RegExp(String.raw`Key \([^]*?(?:\)=(\(${REST})|$)`, 'dg')

/** Where `text` has the values of queries, in order. Ranges may overlap. */
export function findQueryValues(text: string): readonly { start: number; end: number }[] {
  return [DRIZZLE_VALUES, PRISMA_VALUES, REJECTED_VALUE, ROW_VALUES, KEY_VALUES]
    // `matchAll` copies its pattern, which costs more than the search of a short string.
    .filter((pattern) => text.search(pattern) !== -1)
    .flatMap((pattern) => [...text.matchAll(pattern)])
    .map(({ indices }) => indices?.[1])
    .filter((range) => range !== undefined)
    .map(([start, end]) => ({ start, end }))
    .toSorted((one, other) => one.start - other.start)
}

export function hideQueryValues(message: string): string {
  let result = ''
  let copied = 0
  for (const { start, end } of findQueryValues(message)) {
    if (start > copied) result += `${message.slice(copied, start)}hidden`
    copied = Math.max(copied, end)
  }
  return result + message.slice(copied)
}

// A shorter value may appear in a message by chance.
const MIN_VALUE_LENGTH = 8

/** Whether `hideQueryValues` misses a parameter of this error of Drizzle. Prisma's errors have no values to compare. */
export function leaksQueryValues(error: unknown): boolean {
  try {
    if (Object(error).constructor.name !== 'DrizzleQueryError') return false
    const { message, query, params } = Object(error)
    // The format is known, so any other value was added by the application.
    if (findQueryValues(message).length > 0) return false
    const visible = message.replace(query, '')
    return params.some(
      (value: unknown) =>
        typeof value === 'string' && value.length >= MIN_VALUE_LENGTH && visible.includes(value),
    )
  } catch {
    // A handler can throw anything, and Drizzle 1 may leave `params` out.
    return false
  }
}

type Message = Pick<Error, 'name' | 'message'>

const FRAME = /^ {4}at [^,]*[/\\][^,/\\]*:\d+:\d+\)?$/

/** A value may itself contain a stack. So after the first value, only frames and visible lines of the messages stay. */
export function hideQueryValuesInStack(
  stack: string,
  error?: Message & { readonly causes?: readonly Message[] },
): string {
  const [first] = findQueryValues(stack)
  if (first === undefined) return stack
  const causes = error?.causes?.map(({ name, message }) => `Caused by: ${name}: ${message}`) ?? []
  const messages = [error?.message ?? '', ...causes]
  const quoted = new Set(messages.flatMap((message) => message.split('\n')))
  const visible = new Set(messages.flatMap((message) => hideQueryValues(message).split('\n')))
  const [, ...lines] = stack.slice(first.start).split('\n')
  const kept = lines
    .map(hideQueryValues)
    .filter((line) => visible.has(line) || (FRAME.test(line) && !quoted.has(line)))
  return [`${stack.slice(0, first.start)}hidden`, ...kept].join('\n')
}

/** The first line of a message, with its end if it was truncated. For Prisma, it is the reason that follows the call. */
export function messageLine(message: string): string {
  const text = message.replace(PRISMA_CALL, '').replace('[truncated]\n', '')
  return text.trimStart().split(/[\r\n]/, 1)[0] ?? ''
}
