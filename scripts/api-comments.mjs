// Finds the parts of the public API without a doc comment. The API reference and the user's editor
// would show them without an explanation.
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { parseSync } from 'rolldown/utils'
import { findDeclaration } from './api-declarations.mjs'
import { exportedDeclarations } from './api-snapshot.mjs'

/**
 * @import { ESTree } from 'vite'
 *
 * @typedef {{ name: string, start: number }} Part A declaration, an overload or a member.
 */

/**
 * Checks every export, every method of an exported class or interface, and every field of a type
 * whose name ends in `Options`. Each overload needs its own comment.
 *
 * @param {string} folder A built package.
 * @returns {string[]} Such as `dist/mill.d.ts: Mill.in (signature 2)`.
 */
export function findUndocumented(folder) {
  const exported = exportedDeclarations(folder)
  const pending = new Set(exported.keys())
  /** @type {string[]} */
  const undocumented = []
  // Iteration also visits the base types that are added during it.
  for (const declaration of pending) {
    const { name, path } = declaration
    const source = readFileSync(path, 'utf8')
    const { program, comments } = parseSync(path, source)
    const statements = program.body.flatMap((statement) => {
      const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement
      return node !== null && nameOf(node) === name ? [{ node, start: statement.start }] : []
    })
    const parts = statements.flatMap(({ node, start }) => [
      ...(exported.has(declaration) ? [{ name, start }] : []),
      ...memberParts(node, name, source),
    ])
    for (const base of statements.flatMap(({ node }) => basesOf(node))) {
      const found = findDeclaration(path, { name: base })
      if (found?.path.endsWith('.d.ts') === true) pending.add(found)
    }
    for (const part of parts) {
      const above = comments.findLast(({ end }) => end <= part.start)
      const isAdjacent = above !== undefined && source.slice(above.end, part.start).trim() === ''
      if (isAdjacent && HAS_SUMMARY.test(source.slice(above.start, above.end))) continue
      undocumented.push(`${relative(folder, path)}: ${labelOf(part, parts)}`)
    }
  }
  return undocumented
}

/** A doc comment with text before its first tag. */
const HAS_SUMMARY = /^\/\*\*[\s*]*[^\s*@/]/

/**
 * @param {ESTree.Node} node
 * @param {string} name
 * @param {string} source
 * @returns {Part[]} The members that need a comment.
 */
function memberParts(node, name, source) {
  return membersOf(node).flatMap((member) => {
    const isMethod =
      (member.type === 'TSMethodSignature' || member.type === 'MethodDefinition') &&
      member.kind !== 'constructor'
    if (!('key' in member) || !(isMethod || name.endsWith('Options'))) return []
    const key = source.slice(member.key.start, member.key.end)
    return [{ name: `${name}.${key}`, start: member.start }]
  })
}

/**
 * @param {Part} part
 * @param {readonly Part[]} parts
 * @returns {string}
 */
function labelOf(part, parts) {
  const overloads = parts.filter(({ name }) => name === part.name)
  if (overloads.length === 1) return part.name
  return `${part.name} (signature ${overloads.indexOf(part) + 1})`
}

/**
 * @param {ESTree.Node} node
 * @returns {string | undefined}
 */
function nameOf(node) {
  const named = node.type === 'VariableDeclaration' ? node.declarations[0] : node
  const id = named !== undefined && 'id' in named ? named.id : null
  return id?.type === 'Identifier' ? id.name : undefined
}

/**
 * @param {ESTree.Node} node
 * @returns {readonly ESTree.Node[]}
 */
function membersOf(node) {
  if (node.type === 'ClassDeclaration' || node.type === 'TSInterfaceDeclaration') {
    return node.body.body
  }
  if (node.type === 'TSTypeAliasDeclaration') return membersOf(node.typeAnnotation)
  if (node.type === 'TSIntersectionType') return node.types.flatMap(membersOf)
  return node.type === 'TSTypeLiteral' ? node.members : []
}

/**
 * @param {ESTree.Node} node
 * @returns {string[]} The names of the interfaces that it extends.
 */
function basesOf(node) {
  if (node.type !== 'TSInterfaceDeclaration') return []
  return node.extends.flatMap(({ expression }) =>
    expression.type === 'Identifier' ? [expression.name] : [],
  )
}
