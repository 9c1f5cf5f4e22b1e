import { dirname, join } from 'node:path'
import { parseSync, Visitor } from 'rolldown/utils'
import type { ESTree, VisitorObject } from 'rolldown/utils'

export type Statement = ESTree.Statement | ESTree.Directive

/** A value in an import or export list. `from` is `*` for a namespace or default import. */
export interface Alias {
  readonly from: string
  readonly as: string
}

export function parseModule(path: string, source: string): readonly Statement[] {
  const { program, errors } = parseSync(path, source)
  if (errors[0] !== undefined) throw new Error(`${path} cannot be parsed: ${errors[0].message}`)
  return program.body
}

export function resolveImport(importer: string, specifier: string): string {
  return join(dirname(importer), specifier)
}

export function importedNames(statement: ESTree.ImportDeclaration): readonly Alias[] {
  if (statement.importKind === 'type') return []
  return statement.specifiers.map((each) => ({
    from: each.type === 'ImportSpecifier' ? nameOf(each.imported) : '*',
    as: each.local.name,
  }))
}

export function exportedNames(statement: ESTree.ExportNamedDeclaration): readonly Alias[] {
  if (statement.exportKind === 'type') return []
  return statement.specifiers.map((each) => ({
    from: nameOf(each.local),
    as: nameOf(each.exported),
  }))
}

/** The names that a statement declares. Empty if it only has an effect. */
export function declaredNames(statement: Statement): readonly string[] {
  if (statement.type === 'ExportNamedDeclaration') {
    if (statement.declaration !== null) return declaredNames(statement.declaration)
    return exportedNames(statement).map(({ as }) => as)
  }
  if (statement.type === 'VariableDeclaration') {
    const declarations = statement.declarations.map((each) => ({ ...each, init: null }))
    return contentsOf({ ...statement, declarations }).variables
  }
  return 'id' in statement && statement.id?.type === 'Identifier' ? [statement.id.name] : []
}

export interface Contents {
  /** Ignores scopes, so it includes local variables. */
  readonly variables: readonly string[]
  readonly strings: readonly string[]
  /** A table of cases counts as one. */
  readonly tests: number
}

export function contentsOf(statement: Statement): Contents {
  const variables: string[] = []
  const strings: string[] = []
  const ignored = new Set<ESTree.Node>()
  let typeDepth = 0
  let tests = 0
  visit(statement, {
    TSTypeAnnotation: () => void (typeDepth += 1),
    'TSTypeAnnotation:exit': () => void (typeDepth -= 1),
    MemberExpression({ computed, property }) {
      if (!computed) ignored.add(property)
    },
    Property({ computed, shorthand, key }) {
      if (!computed && !shorthand) ignored.add(key)
    },
    Identifier(node) {
      if (typeDepth === 0 && !ignored.has(node)) variables.push(node.name)
    },
    Literal({ value }) {
      if (typeof value === 'string') strings.push(value)
    },
    TemplateElement: ({ value }) => void strings.push(value.raw),
    ExpressionStatement({ expression }) {
      if (calledName(expression) === 'test') tests += 1
    },
  })
  return { variables, strings, tests }
}

/** The statements inside a `describe`. Undefined for any other statement. */
export function suiteBody(statement: Statement): readonly Statement[] | undefined {
  if (statement.type !== 'ExpressionStatement') return undefined
  const call = statement.expression
  if (call.type !== 'CallExpression' || calledName(call) !== 'describe') return undefined
  // The table of `describe.each` may use internals too, so such a suite is not split.
  if (call.callee.type !== 'Identifier') return undefined
  const suite = call.arguments.at(-1)
  if (suite?.type !== 'ArrowFunctionExpression') return undefined
  return suite.body.type === 'BlockStatement' ? suite.body.body : undefined
}

/** `test` for `test.each(rows)(title, body)`. */
function calledName(node: ESTree.Node): string | undefined {
  if (node.type === 'CallExpression') return calledName(node.callee)
  if (node.type === 'MemberExpression') return calledName(node.object)
  return node.type === 'Identifier' ? node.name : undefined
}

function nameOf(node: ESTree.ModuleExportName): string {
  return node.type === 'Literal' ? node.value : node.name
}

function visit(statement: Statement, visitor: VisitorObject): void {
  const { start, end } = statement
  const body = [statement]
  new Visitor(visitor).visit({
    type: 'Program',
    sourceType: 'module',
    hashbang: null,
    start,
    end,
    body,
  })
}
