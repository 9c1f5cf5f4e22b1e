import { messageOf } from '../../core/error-message.ts'
import { JsonText } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { readStandardInput } from './standard-input.ts'

/**
 * Reads JSON from the command line, and keeps its exact text; `-` reads it from standard input. Null
 * if there is none.
 */
export async function readJsonArgument(
  json: string | undefined,
  maxBytes: number,
): Promise<JsonText | null> {
  if (json === undefined) return null
  const isStdin = json === '-'
  return jsonOption('json', isStdin ? await readStandardInput('json', maxBytes) : json, isStdin)
}

export function jsonOption(option: string, json: string, isStdin = false): JsonText {
  // `trim` also removes a byte-order mark, which `$(cat file)` may add.
  const text = json.trim()
  try {
    JSON.parse(text)
  } catch (cause) {
    const problem = problemOf(text, isStdin, cause)
    throw new InvalidOptionError(option, text, {
      text: option === 'json' ? problem.replace(QUOTING_HINT, QUOTING_HINT + STDIN_HINT) : problem,
      cause,
    })
  }
  return new JsonText(text)
}

function problemOf(text: string, isStdin: boolean, cause: unknown): string {
  if (text === '')
    return isStdin ? 'standard input is empty' : 'it is empty. Leave it out for no input'
  const count = countJsonLines(text)
  if (count > 1) return `it has ${count} documents, one per line. Pass them one at a time`
  const bare = text.replaceAll(/"[^"]*"/g, '""')
  const space = UNICODE_SPACE.exec(bare)?.[0]
  if (space !== undefined) {
    const code = space.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')
    return `it is not valid JSON: it contains U+${code}, a special space. Replace it with a normal one`
  }
  const quote = TYPOGRAPHIC_QUOTE.exec(bare)?.[0]
  if (quote !== undefined) {
    return `it is not valid JSON: it contains ${quote}, a typographic quote. Replace it with "`
  }
  const why = messageOf(cause)
  return `it is not valid JSON (${why})${isStdin ? '' : QUOTING_HINT}`
}

const QUOTING_HINT = `. Quote it for the shell: '{"a":1}'`
const STDIN_HINT = ', or write - and pass it on standard input'

// Web pages and word processors replace spaces with these. They look like normal spaces in a message.
const UNICODE_SPACE = /[\u00A0\u1680\u2000-\u200F\u2028\u2029\u202F\u205F\u2060\u3000\uFEFF]/

const TYPOGRAPHIC_QUOTE = /[“”„‟«»‘’‚]/

/**
 * Counts JSON documents that are on one line each, as `--json` prints lists. 0 for any other text.
 */
function countJsonLines(text: string): number {
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  try {
    for (const line of lines) JSON.parse(line)
    return lines.length
  } catch {
    return 0
  }
}
