export interface Condition {
  /** On one line. A repeated condition ends with its number, as in `a = b #2`. */
  readonly text: string
  /** The statement with this condition always true. It still uses all its parameters. */
  readonly mutant: string
}

const TOKEN = /'[^']*'|[$.\w]+|\S/g
const OPENING = new Set(['(', '[', 'case'])
const CLOSING = new Set([')', ']', 'end'])
const ENDING =
  /^(?:and|or|then|else|when|as|where|group|window|order|limit|offset|for|union|on|do|returning|cross|join|,)$/

/** The conditions that follow a `where` or an `and`, including those of subqueries. */
export function conditionsOf(sql: string): readonly Condition[] {
  const tokens = [...sql.matchAll(TOKEN)]
  const words = joinRanges(tokens.map(([word]) => word))
  const seen = new Map<string, number>()
  return words.flatMap((word, index) => {
    if (word !== 'where' && word !== 'and') return []
    const last = endOf(words, index + 1)
    // The condition of `on conflict` selects an index.
    if (words[last] === 'do') return []
    const start = tokens[index + 1]?.index
    const end = tokens[last]?.index ?? sql.length
    const text = sql.slice(start, end).trim()
    const line = text.replaceAll(/\s+/g, ' ')
    const count = (seen.get(line) ?? 0) + 1
    seen.set(line, count)
    return {
      text: count === 1 ? line : `${line} #${count}`,
      mutant: `${sql.slice(0, start)}(true or ${text}) ${sql.slice(end)}`,
    }
  })
}

/** Hides the `and` of each `between`. */
function joinRanges(words: readonly string[]): readonly string[] {
  const hidden = new Set(
    words.flatMap((word, index) => (word === 'between' ? endOf(words, index) : [])),
  )
  return words.map((word, index) => (hidden.has(index) ? '' : word))
}

function endOf(words: readonly string[], start: number): number {
  let depth = 0
  for (let index = start; index < words.length; index += 1) {
    const word = words[index] ?? ''
    if (OPENING.has(word)) depth += 1
    if (CLOSING.has(word)) depth -= 1
    const startsTable =
      (word === 'from' && words[index - 1] !== 'distinct') ||
      (word === 'left' && words[index + 1] === 'join')
    if (depth < 0 || (depth === 0 && (startsTable || ENDING.test(word)))) return index
  }
  return words.length
}

export function isWrite(sql: string): boolean {
  return /\b(?:insert into|update|delete from) millrace\./.test(sql)
}
