/** The text of `src/database/verify/expected-statements.ts`, as the formatter would leave it. */
export function statementsSource(
  lines: readonly (readonly [name: string, types: string])[],
): string {
  return [...HEADER, ...lines.map(formatEntry), '}', ''].join('\n')
}

const HEADER = [
  '/**',
  " * The types of every statement's parameters and columns, as the server describes them on what the",
  ' * migrations make. Written by `npx vitest run test/database/verify/verify.test.ts -u`, never by hand.',
  ' */',
  'export const EXPECTED_STATEMENTS: Readonly<Record<string, string>> = {',
]

function formatEntry([name, types]: readonly [string, string]): string {
  const line = `  ${name}: '${types}',`
  return line.length <= 100 ? line : `  ${name}:\n    '${types}',`
}
