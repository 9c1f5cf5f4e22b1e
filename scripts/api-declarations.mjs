// Reads the declaration files of a build: what an entry exports, and what those declarations refer to.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseSync } from 'rolldown/utils'

/**
 * @typedef {object} Declaration All statements of one name in one file, such as overloads.
 * @property {string} name
 * @property {string} path
 * @property {string} text Without comments.
 * @property {string[]} references The names that it uses.
 *
 * @typedef {{ name: string, from?: string | undefined, isType?: boolean }} Binding
 *
 * @typedef {object} Module
 * @property {Map<string, Declaration>} declarations
 * @property {Map<string, Binding>} imports
 * @property {Map<string, Binding>} exports
 */

/** @type {Map<string, Module>} */
const modules = new Map()

/**
 * @param {string} path
 * @returns {Module}
 */
export function readModule(path) {
  const parsed = modules.get(path) ?? parseModule(path)
  modules.set(path, parsed)
  return parsed
}

/**
 * Follows imports and re-exports to the declaration of a name.
 *
 * @param {string} path
 * @param {Binding} binding
 * @returns {Declaration | undefined} Undefined for a global or a type parameter.
 */
export function findDeclaration(path, { name, from }) {
  if (from === undefined) {
    const { imports, declarations } = readModule(path)
    const imported = imports.get(name)
    return imported === undefined ? declarations.get(name) : findDeclaration(path, imported)
  }
  if (!from.startsWith('.')) {
    return { name, path: from, text: `import { ${name} } from '${from}'`, references: [] }
  }
  const target = join(dirname(path), from.replace(/\.[jt]s$/, '.d.ts'))
  const exported = readModule(target).exports.get(name)
  if (exported === undefined) throw new Error(`${target} does not export ${name}`)
  return findDeclaration(target, exported)
}

/**
 * @param {string} path
 * @returns {Module}
 */
function parseModule(path) {
  const source = withoutComments(path)
  /** @type {Module} */
  const parsed = { declarations: new Map(), imports: new Map(), exports: new Map() }
  /** @type {(node: { start: number, end: number }) => string} */
  const textOf = ({ start, end }) => source.slice(start, end)

  for (const node of parseSync(path, source).program.body) {
    if (node.type === 'ImportDeclaration') {
      const named = node.specifiers.filter((each) => each.type === 'ImportSpecifier')
      if (named.length < node.specifiers.length) throw unsupported(path, textOf(node))
      for (const each of named) {
        parsed.imports.set(each.local.name, {
          name: textOf(each.imported),
          from: node.source.value,
        })
      }
    } else if (node.type === 'ExportNamedDeclaration' && node.declaration === null) {
      for (const { local, exported, exportKind } of node.specifiers) {
        const isType = node.exportKind === 'type' || exportKind === 'type'
        parsed.exports.set(textOf(exported), {
          name: textOf(local),
          from: node.source?.value,
          isType,
        })
      }
    } else {
      addDeclaration(parsed, { path, text: textOf(node), references: referencesOf(node) })
    }
  }
  return parsed
}

const DECLARATION =
  /^(export )?(?:declare )?(?:abstract )?(interface|type|class|function|const) ([\w$]+)/

/**
 * @param {Module} parsed
 * @param {Omit<Declaration, 'name'>} statement
 */
function addDeclaration({ declarations, exports }, { path, text, references }) {
  const [, exported = '', keyword, name] = DECLARATION.exec(text) ?? []
  if (name === undefined || /\bimport\(['"]\./.test(text)) throw unsupported(path, text)
  const declaration = declarations.get(name) ?? { name, path, text: '', references: [] }
  declaration.text += `${text.slice(exported.length)}\n`
  declaration.references.push(...references)
  declarations.set(name, declaration)
  if (exported === '') return
  const isType = keyword === 'interface' || keyword === 'type'
  exports.set(name, { name, isType: isType && exports.get(name)?.isType !== false })
}

/** Elsewhere in the syntax tree, an identifier is the name of a property or a parameter. */
const REFERENCE_KEYS = new Set([
  'typeName',
  'exprName',
  'expression',
  'superClass',
  'left',
  'object',
])

/**
 * @param {unknown} node
 * @returns {string[]}
 */
function referencesOf(node) {
  if (typeof node !== 'object' || node === null) return []
  const isComputed = 'computed' in node && node.computed === true
  return Object.entries(node).flatMap(([key, child]) => {
    const isReference = REFERENCE_KEYS.has(key) || (key === 'key' && isComputed)
    return isReference && child?.type === 'Identifier' ? [child.name] : referencesOf(child)
  })
}

/**
 * @param {string} path
 * @returns {string}
 */
function withoutComments(path) {
  let source = readFileSync(path, 'utf8')
  const { comments, errors } = parseSync(path, source)
  if (errors[0] !== undefined) throw new Error(`${path}: ${errors[0].message}`)
  for (const { start, end } of comments.toReversed()) {
    source = source.slice(0, start) + source.slice(end)
  }
  return source.replaceAll(/\n\s*\n/g, '\n')
}

/**
 * Skipping such a statement would hide a part of the API.
 *
 * @param {string} path
 * @param {string} text
 * @returns {Error}
 */
function unsupported(path, text) {
  return new Error(`${path}: the API snapshot needs named imports and exports, but got: ${text}`)
}
