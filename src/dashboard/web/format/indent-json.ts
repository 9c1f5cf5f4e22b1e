/**
 * Indents JSON text without parsing its values, so a number with 30 digits is preserved. Containers that
 * hold only primitives and fit on a line stay on one. Invalid JSON is not damaged.
 */
export function indentJson(text: string): string {
  const tokens =
    text
      .replaceAll(BIDI_CONTROLS, escaped)
      .match(/"[^"\\]*(?:\\.[^"\\]*)*"?|[[\]{},:]|[^\s[\]{},:"]+/gs) ?? []
  const flat = flatEnds(tokens)
  const out: string[] = []
  let depth = 0
  for (let at = 0; at < tokens.length; at += 1) {
    const token = tokens[at] ?? ''
    const end = flat.get(at)
    if (end !== undefined) {
      out.push(inline(tokens.slice(at, end + 1)))
      at = end
    } else if (token === '{' || token === '[') {
      depth += 1
      out.push(token, line(depth))
    } else if (token === '}' || token === ']') {
      depth -= 1
      out.push(line(depth), token)
    } else if (token === ',') out.push(token, line(depth))
    else out.push(token === ':' ? ': ' : token)
  }
  return out.join('')
}

// Bidirectional control characters can make a line read as something else. Escaping them keeps the value.
const BIDI_CONTROLS = /[\u202A-\u202E\u2066-\u2069]/g

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16)}`
}

const MAX_LINE_WIDTH = 76
// Deeper levels are not indented further: a string of only brackets would need gigabytes of spaces.
const MAX_INDENT_DEPTH = 24

function line(depth: number): string {
  return `\n${'  '.repeat(Math.min(Math.max(depth, 0), MAX_INDENT_DEPTH))}`
}

/** For each container that stays on one line: its start and end index. */
function flatEnds(tokens: readonly string[]): ReadonlyMap<number, number> {
  const ends = new Map<number, number>()
  let start = -1
  let width = 0
  let depth = 0
  for (const [at, token] of tokens.entries()) {
    width += token.length + 1
    if (token === '{' || token === '[') {
      depth += 1
      start = at
      width = 2 * depth
    } else if (token === '}' || token === ']') {
      // The outermost container spans several lines, unless it is empty.
      if (start !== -1 && width <= MAX_LINE_WIDTH && (depth > 1 || at === start + 1))
        ends.set(start, at)
      depth -= 1
      start = -1
    }
  }
  return ends
}

function inline(tokens: readonly string[]): string {
  const [open = '', ...rest] = tokens
  const close = rest.pop() ?? ''
  if (rest.length === 0) return open + close
  const space = open === '{' ? ' ' : ''
  const inner = rest.map((token) => (token === ',' || token === ':' ? `${token} ` : token)).join('')
  return `${open}${space}${inner}${space}${close}`
}
