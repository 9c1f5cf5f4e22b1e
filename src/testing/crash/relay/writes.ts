/** A statement that may change data. Neither field contains a string literal or a parameter value. */
export interface Write {
  readonly label: string
  readonly sql: string
}

// Quoted names come first, because they may contain the characters that start the others.
const TOKENS =
  /("[^"]*")|--.*|\/\*[^]*?\*\/|\be'(?:[^'\\]|\\[^]|'')*'|'[^']*'|(\$(?:[a-z_]\w*)?\$)[^]*?\2/gi
const COMMENT = /^[-/]/
const NAME = String.raw`(?:"[^"]*"|[\p{L}\w$.])+`
// A wrong match only adds a point, and a process can die anywhere.
const WRITE = new RegExp(
  [
    String.raw`\b(?:insert\s+into|delete\s+from|merge\s+into|into)\s+${NAME}`,
    String.raw`\bupdate\s+(?:only\s+)?${NAME}(?=\s+(?:as\s+)?(?:${NAME}\s+)?set\b)`,
    String.raw`^(?:truncate(?:\s+table)?|copy|call|execute|notify|create|alter|drop)\s+${NAME}`,
    String.raw`^(?:do|refresh|grant|revoke)\b`,
  ].join('|'),
  'iu',
)
const READ = new RegExp(String.raw`^(?:table|\(*\s*(?:select|with)\b.*?\bfrom)\s+(${NAME})`, 'iu')
const CATALOGUE = /^(?:pg_|information_schema\.)/i
const CALL = /(?:"([^"]+)"|(?<![\p{L}\w$])([\p{L}\w$]+))\s*\(/gu

export const BEGIN: RegExp = /^\s*(?:begin|start\s+transaction)\b/i
export const COMMIT: RegExp = /^(?:commit|end)\b/i
export const ROLLBACK: RegExp = /^(?:rollback|abort)\b(?!.*\bto\b)/i

/** Splits SQL into statements, without comments, and with `?` for each string literal. */
export function statementsOf(text: string): string[] {
  return text
    .replaceAll(TOKENS, (token, name?: string) => `${name ?? (COMMENT.test(token) ? '' : '?')} `)
    .replaceAll('" .', '".')
    .replaceAll(/\bmillrace_test_\d+/g, 'millrace')
    .split(';')
    .map((sql) => sql.replaceAll(/\s+/g, ' ').trim())
}

/** The first table that a query reads. Ignores the system catalogues, which drivers read when they connect. */
export function tableReadBy(sql: string): string | undefined {
  const name = READ.exec(sql)?.[1]?.replaceAll('"', '')
  // Without the schema, which a test may name at random.
  return name === undefined || CATALOGUE.test(name) ? undefined : name.split('.').at(-1)
}

export function writeOf(sql: string, volatileFunctions: ReadonlySet<unknown>): Write | undefined {
  const label = WRITE.exec(sql)?.[0].replaceAll('"', '')
  if (label !== undefined) return { label, sql }
  const name = [...sql.matchAll(CALL)]
    .map(([, quoted, plain]) => quoted ?? plain?.toLowerCase())
    .find((called) => called === 'pg_notify' || volatileFunctions.has(called))
  return name === undefined ? undefined : { label: `select ${name}()`, sql }
}
