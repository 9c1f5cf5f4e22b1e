import { transformSync } from 'esbuild'
import { parseSync, Visitor, type ESTree } from 'vite'

const REGISTRATIONS = new Set(['handle', 'handleMany', 'deliver'])

/** The parts of a snippet, as JavaScript. */
export interface ParsedCode {
  /** Each chain of calls such as `mill.worker().handle(…).handle(…)`. */
  readonly handlers: readonly string[]
  /** The expression of each top-level name. An import is `modules[specifier][name]`. */
  readonly declarations: readonly (readonly [name: string, expression: string])[]
  /** Everything but `import` and `export`. */
  readonly body: string
}

// Each case of a crash test loads its recipe again.
const cache = new Map<string, ParsedCode>()

export function parseCode(typescript: string): ParsedCode {
  const parsed = cache.get(typescript) ?? parseJavaScript(stripTypes(typescript))
  cache.set(typescript, parsed)
  return parsed
}

function stripTypes(code: string): string {
  const compilerOptions = { verbatimModuleSyntax: true, experimentalDecorators: true }
  return transformSync(code, { loader: 'ts', tsconfigRaw: { compilerOptions } }).code
}

function parseJavaScript(code: string): ParsedCode {
  const { program } = parseSync('recipe.mjs', code)
  const textOf = ({ start, end }: ESTree.Span): string => code.slice(start, end)
  const statements = program.body.flatMap((node) =>
    node.type === 'ExportNamedDeclaration' ? (node.declaration ?? []) : node,
  )

  function declarationsOf(node: ESTree.Node): ParsedCode['declarations'] {
    if ((node.type === 'FunctionDeclaration' || node.type === 'ClassDeclaration') && node.id)
      return [[node.id.name, textOf(node)]]
    if (node.type === 'VariableDeclaration')
      return node.declarations.flatMap(({ id, init }) => (init ? [[textOf(id), textOf(init)]] : []))
    if (node.type !== 'ImportDeclaration') return []
    const module = `modules[${textOf(node.source)}]`
    return node.specifiers.map(({ local }) => [local.name, `${module}.${local.name}`])
  }

  const chains: ESTree.Span[] = []
  new Visitor({
    CallExpression({ callee, start, end }) {
      if (callee.type !== 'MemberExpression' || !REGISTRATIONS.has(textOf(callee.property))) return
      // The outermost call is visited first, and contains the rest of its chain.
      if (chains.at(-1)?.start !== start) chains.push({ start, end })
    },
  }).visit(program)

  return {
    handlers: chains.map(textOf),
    declarations: statements.flatMap(declarationsOf),
    body: statements
      .filter(({ type }) => type !== 'ImportDeclaration')
      .map(textOf)
      .join('\n'),
  }
}
